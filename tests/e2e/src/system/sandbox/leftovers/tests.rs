use super::*;

fn directory(name: &str) -> PathBuf {
    let path = std::env::temp_dir().join(format!("lbstack-leftovers-{}-{name}", std::process::id()));
    std::fs::create_dir_all(&path).unwrap();
    path
}

#[test]
fn cgroup_is_removed_with_its_descendants() {
    let top = directory("nested");
    std::fs::create_dir_all(top.join("node/pod")).unwrap();
    std::fs::create_dir_all(top.join("node/other")).unwrap();
    assert!(remove_cgroup(&top));
    assert!(!top.exists());
    assert!(remove_cgroup(&top), "a missing cgroup counts as removed");
}

#[test]
fn busy_cgroup_is_reported_and_kept() {
    // An ordinary file stands in for a process: it keeps `rmdir` from succeeding.
    let top = directory("held");
    std::fs::create_dir_all(top.join("busy")).unwrap();
    std::fs::write(top.join("busy/held"), "").unwrap();
    assert!(!remove_cgroup(&top));
    assert!(top.exists());
    std::fs::remove_dir_all(top).unwrap();
}

#[test]
fn running_lab_holds_its_lock() {
    let (id, path, lock) = super::super::claim().unwrap();
    assert_eq!(path, Path::new("/tmp").join(format!("{PREFIX}{id}")));
    assert!(File::open(path.join("lock")).unwrap().try_lock().is_err(), "its lock is free");
    drop(lock);
    assert!(File::open(path.join("lock")).unwrap().try_lock().is_ok(), "the lock outlives its holder");
    std::fs::remove_dir_all(path).unwrap();
}
