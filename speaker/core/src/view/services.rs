//! The table of the Services that hold addresses.

use std::net::IpAddr;
use std::sync::Arc;

use super::{Few, Service, ServiceName};
use crate::shared_map::SharedMap;

/// The Services that hold addresses, by name and by address. A clone is cheap.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Services {
    by_name: SharedMap<ServiceName, Arc<Service>>,
    /// The holders of each address, sorted by name.
    by_address: SharedMap<IpAddr, Few<Arc<Service>>>,
}

impl Services {
    /// Stores the Service of this name, or removes it for `None`. Returns whether the table has changed.
    pub fn set(&mut self, name: &ServiceName, service: Option<Arc<Service>>) -> bool {
        let before = self.by_name.get(name).cloned();
        for address in before.iter().chain(&service).flat_map(|it| &it.addresses) {
            let others = self.by_address.get(address).into_iter().flatten().filter(|it| it.name != *name);
            let mut holders = Vec::from_iter(others.cloned());
            if let Some(service) = service.as_ref().filter(|it| it.addresses.contains(address)) {
                holders.insert(holders.partition_point(|it| it.name < *name), Arc::clone(service));
            }
            self.by_address.set(*address, (!holders.is_empty()).then(|| holders.into()));
        }
        self.by_name.set(name.clone(), service)
    }

    /// The Service of this name.
    #[must_use]
    pub fn get(&self, name: &ServiceName) -> Option<&Service> {
        self.by_name.get(name).map(|service| &**service)
    }

    /// All Services, by name.
    pub fn iter(&self) -> impl Iterator<Item = &Service> {
        self.by_name.values().map(|service| &**service)
    }

    /// The earlier and the present version of each Service that differs between the two tables.
    pub fn changed_since<'a>(&'a self, earlier: &'a Self) -> impl Iterator<Item = [Option<&'a Service>; 2]> {
        self.by_name.changed(&earlier.by_name).map(|name| [earlier.get(name), self.get(name)])
    }

    /// Every address that a Service holds, ascending.
    pub(crate) fn addresses(&self) -> impl Iterator<Item = IpAddr> {
        self.by_address.keys().copied()
    }

    pub(crate) fn changed_addresses<'a>(&'a self, earlier: &'a Self) -> impl Iterator<Item = IpAddr> {
        self.by_address.changed(&earlier.by_address).copied()
    }

    /// The Services that hold the address, by name.
    pub(crate) fn holders(&self, address: IpAddr) -> &[Arc<Service>] {
        #[cfg(feature = "testing")]
        crate::testing::count(&crate::testing::EVALUATED_ADDRESSES);
        self.by_address.get(&address).map_or(&[], |holders| holders)
    }
}

/// Of two Services with one name, the later one counts.
impl<S: Into<Arc<Service>>> FromIterator<S> for Services {
    fn from_iter<I: IntoIterator<Item = S>>(services: I) -> Self {
        let mut table = Self::default();
        for service in services.into_iter().map(Into::into) {
            table.set(&service.name.clone(), Some(service));
        }
        table
    }
}
