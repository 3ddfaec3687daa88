//! Counts the work of a plan, so that it stays linear in the size of the repository.

use std::fs;
use std::path::Path;

use clap::{Args as _, FromArgMatches as _};
use gitops::yaml::INSPECTIONS;

use super::*;

const STACK: &str = "
apiVersion: lbstack.dev/v1alpha1
kind: LoadBalancerStack
metadata: {name: lbstack}
spec: {pools: [{name: lan, addresses: [10.0.0.0/16]}]}";

const UNIT: &str = "
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: NAME, namespace: flux-system}
spec:
  path: ./apps/NAME
  sourceRef: {kind: GitRepository, name: flux-system}
  postBuild: {substitute: {APP: NAME}, substituteFrom: [{kind: Secret, name: settings}]}";

/// All workloads share a namespace and a label, and all values share a name.
const APPLICATION: &str = "
items:
  - apiVersion: helm.toolkit.fluxcd.io/v2
    kind: HelmRelease
    metadata: {name: NAME, namespace: NAME}
    spec:
      targetNamespace: shop
      chartRef: {kind: OCIRepository, name: chart}
      valuesFrom: [{kind: ConfigMap, name: values}]
  - {apiVersion: v1, kind: ConfigMap, metadata: {name: values, namespace: NAME}, data: {values.yaml: 'size: 2'}}
  - {apiVersion: example.com/v1, kind: Backup, metadata: {name: NAME, namespace: NAME}}
  - apiVersion: v1
    kind: Service
    metadata: {name: NAME, namespace: shop}
    spec: {type: LoadBalancer, selector: {a: shared, app: NAME}, ports: [{port: 80}]}
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: NAME, namespace: shop}
    spec: {template: {metadata: {labels: {a: shared, app: NAME}}, spec: {containers: [{image: IMAGE}]}}}";

#[test]
fn work_of_a_plan_is_linear_in_the_number_of_files() {
    // The first plan also fills the caches of the process.
    let [_, small, medium, large] = [1, 20, 60, 180].map(work);
    for (index, measure) in ["allocations", "inspections"].into_iter().enumerate() {
        let early = (medium[index] - small[index]) / 40;
        let late = (large[index] - medium[index]) / 120;
        assert!(late * 100 <= early * 102, "a further application costs {early} {measure} at first, and then {late}");
    }
}

/// The allocations and the inspections of objects for a commit that changes the image of each application.
fn work(applications: usize) -> [u64; 2] {
    let directory = tempfile::TempDir::new().unwrap();
    let versions = ["old", "new"].map(|version| {
        let root = directory.path().join(version);
        write(&root.join("cluster/stack.yaml"), STACK);
        for name in (0..applications).map(|number| format!("app{number:03}")) {
            write(&root.join(format!("cluster/{name}.yaml")), &UNIT.replace("NAME", &name));
            write(
                &root.join(format!("apps/{name}/all.yaml")),
                &APPLICATION.replace("NAME", &name).replace("IMAGE", version),
            );
        }
        root.display().to_string()
    });
    let arguments = ["plan", &versions[0], &versions[1], "--offline", "--render"];
    let options =
        Options::from_arg_matches(&Options::augment_args(clap::Command::new("plan")).get_matches_from(arguments))
            .unwrap();

    INSPECTIONS.set(0);
    let heap = allocation_counter::measure(|| {
        let plan = plans(&options).unwrap().remove(0);
        assert!(matches!(plan.result, Impact::Safe(_)) && plan.services.len() == applications, "{plan:?}");
    });
    [heap.count_total, INSPECTIONS.get()]
}

fn write(file: &Path, text: &str) {
    fs::create_dir_all(file.parent().unwrap()).unwrap();
    fs::write(file, text).unwrap();
}
