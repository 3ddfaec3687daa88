//! Finds the file, line and commit of a rule in the clone in which the command runs.

use std::fs;
use std::path::Path;

use crds::configuration::Origin;
use git2::Repository;
use gitops::substitute::Vars;
use gitops::tree::{Tree, absolute, discover};
use gitops::yaml::Place;
use k8s_openapi::jiff::Timestamp;

use super::chain::{Commit, Rule, Source};
use crate::output::warn;
use crate::repository::desired::Desired;
use crate::repository::read;

pub(super) struct Blamer {
    repository: Repository,
    desired: Desired,
}

impl Blamer {
    /// `None` outside a clone, and if it is unclear which of its manifests are this cluster's.
    pub(super) fn open(path: &Path, vars: &Vars) -> Option<Self> {
        let repository = discover(path).ok()?;
        let contents = read::cluster(&Tree::working_tree(&repository).ok()?, &absolute(path), vars).ok()?;
        let desired = Desired::collect(contents, None);
        if desired.is_ambiguous {
            warn("this directory has the manifests of several clusters; pass --path DIR to see files and commits");
            return None;
        }
        Some(Self { repository, desired })
    }

    pub(super) fn source(&self, rule: &Rule) -> Option<Source> {
        let place = self.place(rule).filter(|place| place.line > 0)?;
        Some(Source { commit: self.commit(&place), place })
    }

    fn place(&self, rule: &Rule) -> Option<Place> {
        match rule {
            Rule::Service(key) => Some(self.desired.services.get(key)?.place.clone()),
            Rule::Object { name, .. } if name == crds::configuration::ApiServerSettings::POOL => {
                Some(self.desired.stack()?.place_of("spec.apiServer.addresses"))
            }
            Rule::Object { kind: (_, list), name, origin: Origin::Stack, field } => {
                let (stack, item) = (self.desired.stack()?, format!("spec.{list}[{name}]"));
                stack.has(&item).then(|| stack.place_of(&format!("{item}{field}")))
            }
            Rule::Object { kind: (kind, _), name, origin: Origin::Direct, field } => {
                Some(self.desired.object(kind, name)?.place_of(&format!("spec{field}")))
            }
        }
    }

    fn commit(&self, place: &Place) -> Option<Commit> {
        let file = absolute(Path::new(&*place.file));
        let relative = file.strip_prefix(absolute(self.repository.workdir()?)).ok()?;
        let committed = self.repository.blame_file(relative, None).ok()?;
        // The line number is that of the working tree, which may differ from the last commit.
        let is_changed = !self.repository.status_file(relative).ok()?.is_empty();
        let id = if is_changed {
            committed.blame_buffer(&fs::read(&file).ok()?).ok()?.get_line(place.line)?.final_commit_id()
        } else {
            committed.get_line(place.line)?.final_commit_id()
        };
        let commit = self.repository.find_commit(id).ok()?;
        let (author, text) = (commit.author(), |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned());
        Some(Commit {
            id: id.to_string(),
            author: text(author.name_bytes()),
            date: Timestamp::from_second(author.when().seconds()).ok()?.strftime("%F").to_string(),
            subject: text(commit.summary_bytes().unwrap_or_default()),
        })
    }
}
