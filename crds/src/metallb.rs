//! The part of MetalLB's API that `spec.metallbObjects` serves: six kinds, whose fields lbstack's kinds have too.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// MetalLB's API group.
pub const GROUP: &str = "metallb.io";

/// One of MetalLB's kinds.
#[derive(Debug)]
pub struct Kind {
    /// The name that it shares with a kind of lbstack.
    pub name: &'static str,
    /// The name of its resource.
    pub plural: &'static str,
    /// The versions that MetalLB serves. It stores the first.
    pub versions: &'static [&'static str],
    /// The fields of its `spec`, separated by spaces.
    fields: &'static str,
}

/// The served kinds.
pub const KINDS: [Kind; 6] = [
    Kind {
        name: "IPAddressPool",
        plural: "ipaddresspools",
        versions: &["v1beta1"],
        fields: "addresses autoAssign avoidBuggyIPs serviceAllocation",
    },
    Kind {
        name: "L2Advertisement",
        plural: "l2advertisements",
        versions: &["v1beta1"],
        fields: "interfaces ipAddressPoolSelectors ipAddressPools nodeSelectors preferredNodeSelectors serviceSelectors",
    },
    Kind {
        name: "BGPAdvertisement",
        plural: "bgpadvertisements",
        versions: &["v1beta1"],
        fields: "aggregationLength aggregationLengthV6 asPathPrepend communities ipAddressPoolSelectors ipAddressPools \
                 localPref nodeSelectors peers serviceSelectors",
    },
    Kind {
        name: "BGPPeer",
        plural: "bgppeers",
        versions: &["v1beta2", "v1beta1"],
        fields: "bfdProfile connectTime disableMP dualStackAddressFamily dynamicASN ebgpMultiHop enableGracefulRestart \
                 holdTime interface keepaliveTime localASN myASN nodeSelectors password passwordSecret peerASN \
                 peerAddress peerPort routerID sourceAddress vrf",
    },
    Kind {
        name: "BFDProfile",
        plural: "bfdprofiles",
        versions: &["v1beta1"],
        fields: "detectMultiplier echoInterval echoMode minimumTtl passiveMode receiveInterval transmitInterval",
    },
    Kind { name: "Community", plural: "communities", versions: &["v1beta1"], fields: "communities" },
];

/// The fields of a pool's status.
pub const POOL_COUNTERS: [&str; 4] = ["assignedIPv4", "assignedIPv6", "availableIPv4", "availableIPv6"];

impl Kind {
    /// Finds a kind by its name.
    #[must_use]
    pub fn named(name: &str) -> Option<&'static Self> {
        KINDS.iter().find(|kind| kind.name == name)
    }

    /// The fields of its `spec`.
    pub fn fields(&self) -> impl Iterator<Item = &'static str> {
        self.fields.split(' ')
    }

    /// The group with the stored version.
    #[must_use]
    pub fn api_version(&self) -> String {
        format!("{GROUP}/{}", self.versions[0])
    }

    /// The name of its CRD.
    #[must_use]
    pub fn crd_name(&self) -> String {
        format!("{}.{GROUP}", self.plural)
    }
}

/// The entries of a configuration that come from MetalLB's objects, by kind and name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sources(BTreeMap<String, BTreeMap<String, Source>>);

/// Where a user has defined an entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Source {
    /// An object of the same kind and name.
    Object {
        /// Its creation time, in seconds since 1970.
        created: i64,
    },
    /// The ConfigMap of this name, in the format of MetalLB before 0.13.
    ConfigMap(String),
}

impl Sources {
    /// Records the source of an entry.
    pub fn insert(&mut self, kind: &str, name: &str, source: Source) {
        self.0.entry(kind.to_owned()).or_default().insert(name.to_owned(), source);
    }

    /// The source of an entry.
    #[must_use]
    pub fn get(&self, kind: &str, name: &str) -> Option<&Source> {
        self.0.get(kind)?.get(name)
    }

    /// The name and the source of each entry of a kind.
    pub fn of_kind(&self, kind: &str) -> impl Iterator<Item = (&String, &Source)> {
        self.0.get(kind).into_iter().flatten()
    }
}

impl Source {
    /// Names an entry as the user has written it. kubectl accepts the name of an object in this form.
    #[must_use]
    pub fn title(&self, kind: &str, name: &str) -> String {
        let name = crate::quote::name(name);
        match self {
            Self::Object { .. } => format!("{kind}.{GROUP} {name}"),
            Self::ConfigMap(config_map) => format!("{kind} {name} in ConfigMap {config_map}"),
        }
    }
}
