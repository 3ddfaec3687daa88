use super::*;

const CGROUPS: &str = "4:memory:/lbstack-lab-5eda17/b/kubepods/besteffort/pode2a1147d-c3d1/af52c57f\n0::/\n";

#[test]
fn process_belongs_to_the_pod_in_its_cgroup_path() {
    assert!(belongs(CGROUPS, "e2a1147d-c3d1"));
    for other in ["e2a1147d", "2a1147d-c3d1", "", "af52c57f"] {
        assert!(!belongs(CGROUPS, other), "{other:?}");
    }
}

#[test]
fn memory_is_read_in_kibibytes() {
    let status = "Name:\tlbstack\nVmHWM:\t   20480 kB\nVmRSS:\t   10240 kB\n";
    assert_eq!(kibibytes(status, "VmRSS:").unwrap(), 10_240);
    assert!(kibibytes(status, "VmSwap:").unwrap_err().to_string().contains("VmSwap"));
}

#[test]
fn own_process_is_listed_with_its_memory() {
    let own = i32::try_from(std::process::id()).unwrap();
    let (process, _) = all().into_iter().find(|(process, _)| process.pid == own).unwrap();
    let (now, highest) = process.memory().unwrap();
    assert!(now > 0 && now <= highest, "{now} {highest}");
}
