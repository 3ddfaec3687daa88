//! Checks the allocator's steady-state invariants by brute force over all Services and addresses.
//!
//! - An address has two holders only if they may share it.
//! - A Service's address belongs to a pool that it requests, or is draining.
//! - No Service waits, or keeps an old address, while an address that it requests is available.
//!
//! The check shares no code or types with the allocator, and accepts any valid choice of address.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use super::service::ALLOCATED;
use super::{NAMESPACE as SYSTEM, Platform, condition};

/// A snapshot of the pools and Services in the API server.
#[derive(Debug)]
pub struct Snapshot {
    pools: BTreeMap<String, Pool>,
    services: Vec<Service>,
}

#[derive(Debug)]
struct Pool {
    addresses: BTreeSet<Ipv4Addr>,
    auto_assign: bool,
}

/// A single-stack IPv4 Service.
#[derive(Debug)]
struct Service {
    name: String,
    pool: Option<String>,
    address: Option<Ipv4Addr>,
    key: Option<String>,
    ports: BTreeSet<i64>,
    holds: Option<Ipv4Addr>,
    reason: String,
    message: String,
}

impl Snapshot {
    /// Reads all pools, and the Services of a namespace.
    ///
    /// # Errors
    /// A list request fails, or an object has a form that the test's generator never creates.
    pub fn of(platform: &Platform<'_>, namespace: &str) -> Result<Self> {
        let items = |list: &Value| list["items"].as_array().cloned().context("a list");
        let pools = items(&platform.lab.get_json(&["ipaddresspools", "-n", SYSTEM])?)?;
        let services = items(&platform.lab.get_json(&["services", "-n", namespace])?)?;
        Self::from_objects(&pools, &services)
    }

    fn from_objects(pools: &[Value], services: &[Value]) -> Result<Self> {
        Ok(Self {
            pools: pools.iter().map(pool).collect::<Result<_>>()?,
            services: services.iter().map(parse_service).collect::<Result<_>>()?,
        })
    }

    /// Checks all invariants.
    ///
    /// # Errors
    /// An invariant is violated. The error names the first violation.
    pub fn check(&self) -> Result<()> {
        for (index, one) in self.services.iter().enumerate() {
            for other in self.services.iter().skip(index + 1) {
                let both = one.holds.is_some() && one.holds == other.holds;
                ensure!(!both || may_share(one, other), "{} and {} hold {:?}", one.name, other.name, one.holds);
            }
            self.check_service(one).with_context(|| format!("{} reports {}: {}", one.name, one.reason, one.message))?;
        }
        Ok(())
    }

    /// Summarizes how many Services hold an address, are draining and are waiting.
    #[must_use]
    pub fn summary(&self) -> String {
        let holders: Vec<_> = self.services.iter().filter_map(|service| service.holds).collect();
        let distinct = holders.iter().collect::<BTreeSet<_>>().len();
        let waiting = self.services.len() - holders.len();
        let drain = self.services.iter().filter(|service| service.reason == "Draining").count();
        format!("{} Services on {distinct} addresses, {drain} draining, {waiting} waiting", holders.len())
    }

    fn check_service(&self, one: &Service) -> Result<()> {
        ensure!(!one.reason.is_empty(), "it has no Allocated condition");
        let Some(held) = one.holds else {
            ensure!(self.available_for(one).is_none(), "it waits and could have {:?}", self.available_for(one));
            return Ok(());
        };
        let offered = self.pools.iter().find(|(_, pool)| pool.addresses.contains(&held)).map(|(name, _)| name);
        match one.reason.as_str() {
            "Allocated" => {
                let pool = offered.with_context(|| format!("{held} is in no pool"))?;
                ensure!(one.pool.as_ref().is_none_or(|wanted| wanted == pool), "{held} is in pool {pool}");
                ensure!(one.address.is_none_or(|wanted| wanted == held), "it holds {held}");
            }
            "Draining" => ensure!(offered.is_none(), "{held} is offered by {offered:?}"),
            "KeptOldAddress" => {
                ensure!(self.available_for(one).is_none(), "it could have {:?}", self.available_for(one));
            }
            other => anyhow::bail!("it holds {held} with the reason {other}"),
        }
        Ok(())
    }

    /// Returns an available address that satisfies the Service's request.
    fn available_for(&self, one: &Service) -> Option<Ipv4Addr> {
        let requested = |(name, pool): &(&String, &Pool)| match (&one.pool, one.address) {
            (Some(wanted), _) => wanted == *name,
            (None, Some(_)) => true,
            (None, None) => pool.auto_assign,
        };
        let addresses = self.pools.iter().filter(requested).flat_map(|(_, pool)| pool.addresses.iter().copied());
        let mut wanted = addresses.filter(|address| one.address.is_none_or(|fixed| fixed == *address));
        wanted.find(|address| {
            let mut others =
                self.services.iter().filter(|other| other.name != one.name && other.holds == Some(*address));
            others.all(|other| may_share(one, other))
        })
    }
}

fn may_share(one: &Service, other: &Service) -> bool {
    one.key.is_some() && one.key == other.key && one.ports.is_disjoint(&other.ports)
}

fn pool(object: &Value) -> Result<(String, Pool)> {
    let name = object["metadata"]["name"].as_str().context("a name")?.to_owned();
    let mut addresses = BTreeSet::new();
    for text in object["spec"]["addresses"].as_array().context("addresses")? {
        let text = text.as_str().context("a text")?;
        let (first, last) = text.split_once('-').unwrap_or((text, text));
        let (first, last): (Ipv4Addr, Ipv4Addr) = (first.parse()?, last.parse()?);
        addresses.extend((u32::from(first)..=u32::from(last)).map(Ipv4Addr::from));
    }
    Ok((name, Pool { addresses, auto_assign: object["spec"]["autoAssign"] != false }))
}

fn parse_service(object: &Value) -> Result<Service> {
    let annotation =
        |name: &str| object["metadata"]["annotations"][format!("lbstack.dev/{name}")].as_str().map(str::to_owned);
    let ingress = object["status"]["loadBalancer"]["ingress"].as_array().cloned().unwrap_or_default();
    ensure!(ingress.len() < 2, "several addresses of one family: {ingress:?}");
    let address = |text: &str| text.parse::<Ipv4Addr>().with_context(|| format!("{text} is not an IPv4 address"));
    let (_, reason, message) = condition(object, ALLOCATED);
    let ports = object["spec"]["ports"].as_array().context("ports")?;
    Ok(Service {
        name: object["metadata"]["name"].as_str().context("a name")?.to_owned(),
        pool: annotation("address-pool"),
        address: annotation("loadBalancerIPs").as_deref().map(address).transpose()?,
        key: annotation("allow-shared-ip"),
        ports: ports.iter().filter_map(|port| port["port"].as_i64()).collect(),
        holds: ingress.first().and_then(|entry| entry["ip"].as_str()).map(address).transpose()?,
        reason,
        message,
    })
}

#[cfg(test)]
mod tests;
