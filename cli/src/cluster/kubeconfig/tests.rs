use std::fs;

use super::*;

#[test]
fn missing_kubeconfig_error_names_the_file_of_k3s_or_rke2_if_it_exists() {
    for name in ["k3s", "rke2"] {
        let root = tempfile::tempdir().unwrap();
        assert_eq!(no_cluster(root.path()), "no cluster is configured; set KUBECONFIG or pass --kubeconfig");

        let file = root.path().join(format!("etc/rancher/{name}/{name}.yaml"));
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(&file, "").unwrap();
        let error = no_cluster(root.path());
        assert!(error.contains(&format!("export KUBECONFIG={}`", file.display())) && error.contains("root"), "{error}");
    }
}
