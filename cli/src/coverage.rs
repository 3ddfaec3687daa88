//! Which pool has an address, and which advertisements and peers cover it, by the speaker's own rules.

use std::net::IpAddr;

use crds::configuration::{Accepted, AcceptedBGPAdvertisement, AcceptedL2Advertisement, AcceptedPool, Content};
use crds::{BGPPeerSpec, resolve};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use resolved::{Family, PeerConfig, Pool, PoolIndex, PoolName, Selector};

use crate::desired::Labels;

/// A configuration, indexed by address. It leaves out what this release cannot resolve.
pub(crate) struct Coverage<'a> {
    pub(crate) content: &'a Content,
    /// In the order of `pools`.
    accepted_pools: Vec<&'a AcceptedPool>,
    pools: Vec<Pool>,
    index: PoolIndex,
    layer2: Vec<Advertisement<'a, AcceptedL2Advertisement>>,
    bgp: Vec<Advertisement<'a, AcceptedBGPAdvertisement>>,
    peers: Vec<(&'a Accepted<BGPPeerSpec>, PeerConfig)>,
}

/// An advertisement of either protocol, with what it selects.
struct Advertisement<'a, T> {
    accepted: &'a T,
    pools: Vec<PoolName>,
    services: Vec<Selector>,
}

impl<'a, T> Advertisement<'a, T> {
    fn new(accepted: &'a T, pools: &[String], services: &[LabelSelector]) -> Option<Self> {
        let services = services.iter().map(|selector| resolve::selector(selector).ok()).collect::<Option<_>>()?;
        Some(Self { accepted, pools: pools.iter().map(|name| name.as_str().into()).collect(), services })
    }
}

impl<'a> Coverage<'a> {
    pub(crate) fn new(content: &'a Content) -> Self {
        let (accepted_pools, pools): (_, Vec<_>) =
            content.pools.iter().filter_map(|pool| Some((pool, resolve::pool(pool).ok()?))).unzip();
        let (layer2, bgp) = (content.l2_advertisements.iter(), content.bgp_advertisements.iter());
        let peers = content.bgp_peers.iter();
        Self {
            content,
            accepted_pools,
            index: PoolIndex::new(&pools),
            pools,
            layer2: layer2.filter_map(|it| Advertisement::new(it, &it.pools, &it.spec.service_selectors)).collect(),
            bgp: bgp.filter_map(|it| Advertisement::new(it, &it.pools, &it.spec.service_selectors)).collect(),
            peers: peers.filter_map(|peer| Some((peer, resolve::session(&peer.name, &peer.spec).ok()?))).collect(),
        }
    }

    pub(crate) fn pool(&self, address: IpAddr) -> Option<&'a AcceptedPool> {
        self.index.position(address).map(|position| self.accepted_pools[position])
    }

    /// The layer-2 advertisements of an address that a Service with these labels holds.
    pub(crate) fn layer2(&self, address: IpAddr, service: &Labels) -> Vec<&'a AcceptedL2Advertisement> {
        self.covering(&self.layer2, address, service)
    }

    /// The same for BGP.
    pub(crate) fn bgp(&self, address: IpAddr, service: &Labels) -> Vec<&'a AcceptedBGPAdvertisement> {
        self.covering(&self.bgp, address, service)
    }

    fn covering<T>(&self, all: &[Advertisement<'a, T>], address: IpAddr, service: &Labels) -> Vec<&'a T> {
        let Some(pool) = self.index.position(address).map(|position| &self.pools[position]) else { return Vec::new() };
        let labels = service.iter().map(|(key, value)| (key.as_str(), value.as_str())).collect();
        let covering = all.iter().filter(|it| resolved::covers((&it.pools, &it.services), pool, [&labels]));
        covering.map(|it| it.accepted).collect()
    }

    /// The peers to which an advertisement sends an address.
    pub(crate) fn peers(
        &self,
        advertisement: &AcceptedBGPAdvertisement,
        address: IpAddr,
    ) -> Vec<&'a Accepted<BGPPeerSpec>> {
        let named = self.peers.iter().filter(|(peer, _)| resolved::reaches(&advertisement.spec.peers, &peer.name));
        named.filter(|(_, session)| session.offers(Family::of(address))).map(|(peer, _)| *peer).collect()
    }
}

/// The index of the entry in the pool's `addresses` that offers an address; `None` if the address is draining.
pub(crate) fn entry(pool: &AcceptedPool, address: IpAddr) -> Option<usize> {
    let contains = |text: &String| resolve::range(text).is_ok_and(|range| range.contains(address));
    // A draining address may lie in an excluded part of an entry.
    pool.spec.addresses.iter().position(contains).filter(|_| !pool.draining.iter().any(contains))
}
