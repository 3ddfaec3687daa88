//! The commands, run as a user runs them: in a git repository, without a real cluster.

#![expect(clippy::unwrap_used, reason = "what cannot be set up fails the test")]

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use git2::{IndexAddOption, Repository, Signature};
use serde_json::Value;
use tempfile::TempDir;

use self::support::{entries, files, read, repository};

#[path = "commands/action.rs"]
mod action;
#[path = "commands/advice.rs"]
mod advice;
#[path = "commands/api_server.rs"]
mod api_server;
#[path = "commands/approval.rs"]
mod approval;
#[path = "commands/bgp.rs"]
mod bgp;
#[path = "commands/cases.rs"]
mod cases;
#[path = "commands/certainty.rs"]
mod certainty;
#[path = "commands/chart_values.rs"]
mod chart_values;
#[path = "commands/commits.rs"]
mod commits;
#[path = "commands/confinement.rs"]
mod confinement;
#[path = "commands/connection.rs"]
mod connection;
#[path = "commands/conversion.rs"]
mod conversion;
#[path = "commands/harmful.rs"]
mod harmful;
#[path = "commands/indirect.rs"]
mod indirect;
#[path = "commands/init.rs"]
mod init;
#[path = "commands/layouts.rs"]
mod layouts;
#[path = "commands/metallb.rs"]
mod metallb;
#[path = "commands/mutation.rs"]
mod mutation;
#[path = "commands/names.rs"]
mod names;
#[path = "commands/node_addresses.rs"]
mod node_addresses;
#[path = "commands/passwords.rs"]
mod passwords;
#[path = "commands/plan.rs"]
mod plan;
#[path = "commands/properties.rs"]
mod properties;
#[path = "commands/recipes.rs"]
mod recipes;
#[path = "commands/render.rs"]
mod render;
#[path = "commands/repositories.rs"]
mod repositories;
#[path = "commands/rules.rs"]
mod rules;
#[path = "commands/several_addresses.rs"]
mod several_addresses;
#[path = "../../tests/support/skip.rs"]
mod skip;
#[path = "support/files.rs"]
mod support;
#[path = "commands/switches.rs"]
mod switches;
#[path = "commands/unread.rs"]
mod unread;
#[path = "commands/validate.rs"]
mod validate;

/// The exit code, and standard output followed by standard error.
struct Run {
    code: i32,
    text: String,
}

impl Run {
    fn of(command: &mut Command) -> Self {
        let output = command.output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        Self { code: output.status.code().unwrap(), text }
    }

    #[track_caller]
    fn expect(&self, code: i32, parts: &[&str]) -> &Self {
        assert_eq!(self.code, code, "{}", self.text);
        for part in parts {
            assert!(self.text.contains(part), "{part:?} is not in:\n{}", self.text);
        }
        self
    }

    #[track_caller]
    fn hides(&self, part: &str) -> &Self {
        assert!(!self.text.contains(part), "{part:?} is in:\n{}", self.text);
        self
    }
}

/// The directory of kubectl or kustomize, if the tests are to run with one. `make kustomize` sets it.
fn programs() -> Option<PathBuf> {
    let directory = PathBuf::from(std::env::var_os("LBSTACK_TEST_PROGRAMS")?);
    assert!(directory.join("kubectl").exists(), "LBSTACK_TEST_PROGRAMS: {} has no kubectl", directory.display());
    Some(directory)
}

/// Runs the binary with no cluster, and with no other programs than [`programs`].
fn lbstack(directory: &Path, line: &str) -> Run {
    lbstack_with(programs().as_deref().unwrap_or(directory), directory, line)
}

fn lbstack_with(programs: &Path, directory: &Path, line: &str) -> Run {
    let mut command = Command::new(env!("CARGO_BIN_EXE_lbstack"));
    command.env_clear().env("PATH", programs).env("KUBECONFIG", directory.join("absent"));
    Run::of(command.args(line.split(' ')).current_dir(directory))
}

struct Checkout(TempDir);

impl Checkout {
    /// A repository with one commit of these files.
    fn with(files: &[(&str, &str)]) -> Self {
        let clone = Self(TempDir::new().unwrap());
        Repository::init(&clone.0).unwrap();
        files.iter().for_each(|(name, text)| _ = clone.write(name, text));
        clone.commit();
        clone
    }

    /// A repository with one commit of the files in a directory below `cli/tests`.
    fn of(directory: impl AsRef<Path>) -> Self {
        let (clone, source) = (Self::with(&[]), repository().join("cli/tests").join(directory));
        for file in files(&source) {
            let target = clone.0.path().join(file.strip_prefix(&source).unwrap());
            fs::create_dir_all(target.parent().unwrap()).unwrap();
            fs::copy(file, target).unwrap();
        }
        clone.commit();
        clone
    }

    fn write(&self, name: &str, text: &str) -> &Self {
        let path = self.0.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
        self
    }

    fn commit(&self) -> &Self {
        let repository = Repository::open(&self.0).unwrap();
        let mut index = repository.index().unwrap();
        index.add_all(["*"], IndexAddOption::DEFAULT, None).unwrap();
        index.write().unwrap();
        let tree = repository.find_tree(index.write_tree().unwrap()).unwrap();
        let author = Signature::now("test", "test@example.com").unwrap();
        let parent = repository.head().and_then(|head| head.peel_to_commit()).ok();
        repository.commit(Some("HEAD"), &author, &author, "test", &tree, &parent.iter().collect::<Vec<_>>()).unwrap();
        self
    }

    fn run(&self, line: &str) -> Run {
        lbstack(self.0.path(), line)
    }

    /// The exit code of a plan, and its changes in a few words: `3: move web/a 192.0.2.3, reset tor`.
    fn plan(&self, arguments: &str) -> String {
        let run = self.run(format!("plan -o json {arguments}").trim());
        let plan: Value = serde_json::from_str(&run.text).unwrap_or_else(|_| panic!("{}", run.text));
        let items = |list: &str| plan[list].as_array().unwrap().iter();
        let words = |values: &[&Value]| values.iter().filter_map(|value| value.as_str()).collect::<Vec<_>>().join(" ");
        let services = items("services").filter(|it| it["action"] != "keep");
        let services = services.map(|it| words(&[&it["action"], &it["service"], &it["after"][0]]));
        let withdrawn = items("withdrawn").map(|it| format!("withdraw {}", words(&[&it["address"], &it["from"][0]])));
        let sessions = items("sessions").map(|it| words(&[&it["action"], &it["peer"]]));
        let findings = items("findings").filter(|it| it["severity"] == "error").map(|it| words(&[&it["message"]]));
        format!(
            "{}: {}",
            run.code,
            services.chain(withdrawn).chain(sessions).chain(findings).collect::<Vec<_>>().join(", ")
        )
    }
}

/// An object of one of lbstack's kinds, as a document.
fn object(kind: &str, name: &str, spec: &str) -> String {
    format!("---\napiVersion: lbstack.dev/v1alpha1\nkind: {kind}\nmetadata: {{name: {name}}}\nspec: {{{spec}}}\n")
}

fn stack(spec: &str) -> String {
    object("LoadBalancerStack", "lbstack", spec)
}

/// The field `pools` with one pool of these last bytes of 192.0.2.0/24.
fn pool(first: u8, last: u8) -> String {
    format!("pools: [{{name: main, addresses: [192.0.2.{first}-192.0.2.{last}]}}]")
}

/// A Service in namespace `web`. `more` is added to its metadata.
fn service(name: &str, more: &str) -> String {
    format!(
        "---\napiVersion: v1\nkind: Service\nmetadata: {{name: {name}, namespace: web, {more}}}\nspec: {{type: LoadBalancer}}\n"
    )
}

/// Services `a` and `b`.
fn services() -> String {
    service("a", "") + &service("b", "")
}
