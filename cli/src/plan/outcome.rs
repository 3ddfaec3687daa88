//! Turns the accounts of a change into its result. Only [`conclude`] can construct [`Impact::Safe`].

use gitops::yaml::Place;
use serde::{Serialize, Serializer};

/// How one changed file, object or field is accounted for. There is no default.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Account {
    /// A rule proves that it takes no address away.
    Harmless,
    /// The build carries it out, so its effects are other changes, which have their own accounts.
    Built,
    /// The simulation of the operator shows its effect.
    Simulated,
    Assumed(Assumption),
    Gap(Fix),
}

/// What a plan takes for granted, because only a chart or a release could prove it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Assumption {
    NoLoadBalancer,
    PodsOnly,
    Upgrade,
}

/// The way to a certain answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fix {
    Render,
    Kustomize,
    Decrypt,
    Nodes,
    Services,
    Diff,
}

impl Account {
    /// The note that a plan with this account shows.
    pub(super) fn note(self) -> Option<&'static str> {
        Some(match self {
            Self::Harmless | Self::Built | Self::Simulated => return None,
            Self::Assumed(Assumption::NoLoadBalancer) => {
                "This plan assumes that a chart or remote source has no LoadBalancer Service if the repository shows none."
            }
            Self::Assumed(Assumption::PodsOnly) => {
                "This plan assumes that the settings of pods change no Service's request."
            }
            Self::Assumed(Assumption::Upgrade) => {
                "This plan assumes that another version of lbstack keeps every address."
            }
            Self::Gap(Fix::Render) => {
                "For a certain answer, render both versions with flate, flux-local, `argocd app manifests` or `helm \
                 template`, and run `lbstack plan BASE..HEAD --rendered OLD NEW`."
            }
            Self::Gap(Fix::Kustomize) => {
                "For a certain answer, plan again where `kustomize build` or `kubectl kustomize` works."
            }
            Self::Gap(Fix::Decrypt) => {
                "A ciphertext or another hidden value changed. For a certain answer, decrypt both versions with `sops -d`, \
                 and run `lbstack plan BASE..HEAD --base-vars-from OLD --vars-from NEW`."
            }
            Self::Gap(Fix::Nodes | Fix::Services) => {
                "For a certain answer, run `kubectl get svc,nodes,ns,lbspeaker -A -o yaml | lbstack plan BASE..HEAD --services -`."
            }
            Self::Gap(Fix::Diff) => {
                "No plan can work out some of these edits. `flux diff kustomization NAME --path DIR` or `argocd app diff \
                 NAME --revision HEAD` shows what the cluster would get."
            }
        })
    }
}

/// One change and its account.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Line {
    pub(super) place: Place,
    pub(super) object: String,
    /// The field, and the rule that covers it or the reason why none does.
    pub(super) reason: String,
    pub(super) account: Account,
}

impl Line {
    pub(super) fn is_gap(&self) -> bool {
        matches!(self.account, Account::Gap(_))
    }
}

/// What the simulation shows.
#[derive(Clone, Copy, Debug)]
pub(super) enum Effects {
    Harmless,
    /// The configuration loses something, and there may be Services that the simulation does not have.
    PartlySeen,
    Disruptive,
}

/// Shows that [`conclude`] has found no gap. Its field is private, so no other module can make one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Proof(());

/// The worst comes last.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Impact {
    Safe(Proof),
    #[default]
    Unknown,
    Disruptive,
    Invalid,
}

impl Serialize for Impact {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(match self {
            Self::Safe(_) => "safe",
            Self::Unknown => "unknown",
            Self::Disruptive => "disruptive",
            Self::Invalid => "invalid",
        })
    }
}

/// The result of a change, of which `lines` must account for every part.
pub(super) fn conclude(lines: &[Line], effects: Effects) -> Impact {
    match effects {
        Effects::Disruptive => Impact::Disruptive,
        Effects::Harmless if !lines.iter().any(Line::is_gap) => Impact::Safe(Proof(())),
        Effects::Harmless | Effects::PartlySeen => Impact::Unknown,
    }
}
