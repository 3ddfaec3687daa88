//! Adds MetalLB's objects to the desired state if the stack serves them, and otherwise warns that they have no effect.

use crds::metallb::{self, GROUP, Source};
use gitops::Object as Entry;
use gitops::yaml::Document;
use gitops::yaml::field::follow;
use operator_core::stack::input::metallb::{Mapped, is_metallb, legacy};
use redaction::cause::fix_of_key;
use serde_json::Value;

use super::{Desired, Object, secrets, text_errors};
use crate::repository::finding::Finding;
use crate::repository::kinds::is_core;

/// The kinds of MetalLB's group that configure no address.
const OTHER_KINDS: [&str; 4] = ["MetalLB", "ServiceL2Status", "ServiceBGPStatus", "ConfigurationState"];

impl Desired {
    /// Whether the stack has `metallbObjects` in the strongest layer that sets it.
    pub(crate) fn serves_metallb(&self) -> bool {
        let layers = self.stack().into_iter().flat_map(|stack| &stack.layers);
        let specs = layers.filter_map(|layer| follow(&layer.document.value, layer.prefix).1);
        specs.into_iter().find_map(|spec| spec["metallbObjects"].as_bool()) == Some(true)
    }

    /// Whether the manifest is a part of the configuration because of `metallbObjects`.
    pub(crate) fn is_served(&self, document: &Document) -> bool {
        (is_configuration(document) || self.is_legacy(document)) && self.serves_metallb()
    }

    /// A warning at the first of MetalLB's objects, if no stack exists that could serve them.
    pub(crate) fn metallb_without_stack(&self) -> Option<Finding> {
        let mut documents = self.entries.iter().map(|entry| &entry.document);
        let first =
            documents.find(|it| is_configuration(it) || self.is_legacy(it)).filter(|_| self.stack().is_none())?;
        let message = "has no effect on lbstack; to serve it, set `stack: {metallbObjects: true}` in the values of \
                       lbstack's chart, or `spec.metallbObjects: true` in a stack";
        Some(Finding::error(first, "", message).into_warning())
    }

    /// Call this again when the stack or the entries have changed.
    pub(super) fn add_metallb(&mut self) {
        self.objects.retain(|object| object.original.is_none());
        let Some(keys) = self.stack().map(Object::key_names) else { return };
        let entries = self
            .entries
            .iter()
            .enumerate()
            .filter(|(_, it)| is_configuration(&it.document) || self.is_legacy(&it.document));
        let entries =
            Vec::from_iter(entries.map(|(position, entry)| (entry.clone(), position >= self.managed_entries)));
        if !self.serves_metallb() {
            for (entry, _) in entries.iter().filter(|(entry, _)| is_configuration(&entry.document)) {
                let message = keys.rename(&no_effect(entry.document.namespace(), self.operator_namespace()));
                self.findings.push(Finding::error(&entry.document, "", message).into_warning());
            }
            return;
        }

        let has_pool = entries.iter().any(|(entry, _)| entry.document.kind() == "IPAddressPool");
        for (entry, is_unmanaged) in entries {
            if is_configuration(&entry.document) {
                self.add_object(&entry, is_unmanaged);
            } else if has_pool {
                let message = "has no effect while an IPAddressPool of metallb.io exists; remove it";
                self.findings.push(Finding::error(&entry.document, "", message).into_warning());
            } else {
                self.add_config_map(&entry, is_unmanaged);
            }
        }
    }

    fn add_object(&mut self, entry: &Entry, is_unmanaged: bool) {
        let document = &entry.document;
        self.findings.extend(text_errors(entry, |_| true));
        let Some((mapped, kind)) = Mapped::read(&document.value).zip(metallb::Kind::named(document.kind())) else {
            let message =
                format!("{:?}: is not served; `lbstack convert` turns an AddressPool into a pool", document.kind());
            return self.findings.push(Finding::error(document, "kind", message));
        };
        if kind.versions.iter().all(|version| document.api_version() != format!("{GROUP}/{version}")) {
            let message = format!("{:?}: write {}", document.api_version(), kind.api_version());
            self.findings.push(Finding::error(document, "apiVersion", message));
        }

        for key in mapped.unknown_fields.iter().filter(|_| !is_unmanaged) {
            let finding =
                Finding::error(document, "spec", format!("unknown field; {}", fix_of_key(key, kind.fields())));
            self.findings.push(Finding { place: document.place_of(&format!("spec.{key}")), ..finding });
        }

        let mut manifest = mapped.manifest();
        manifest["metadata"] = document.value["metadata"].clone();
        self.add_mapped(document, manifest, is_unmanaged);
    }

    fn add_config_map(&mut self, entry: &Entry, is_unmanaged: bool) {
        let (document, field) = (&entry.document, format!("data.{}", legacy::KEY));
        self.findings.extend(text_errors(entry, |found| found == field));
        match legacy::ConfigMap::read(&document.value).map(|config_map| config_map.entries) {
            Some(Ok(entries)) => entries.iter().for_each(|it| self.add_mapped(document, it.manifest(), is_unmanaged)),
            Some(Err(why)) => self.findings.push(Finding::error(document, &field, why)),
            None => {}
        }
    }

    fn add_mapped(&mut self, written: &Document, manifest: Value, is_unmanaged: bool) {
        let mut original = written.value.clone();
        secrets::replace_encrypted(&mut original);
        self.add(Object { original: Some(original), is_unmanaged, ..Object::new(written.with_value(manifest)) });
    }

    /// Other programs use the same names for their ConfigMaps, so one without a namespace must have pools.
    fn is_legacy(&self, document: &Document) -> bool {
        let Some(text) = document.value["data"][legacy::KEY].as_str() else { return false };
        let is_here = document.namespace().map_or(text.contains("address-pools"), |it| it == self.operator_namespace());
        is_core(document, "ConfigMap") && legacy::NAMES.contains(&document.name()) && is_here
    }

    /// The object at which to report an error of one of MetalLB's entries.
    pub(super) fn object_of(&self, source: &Source, kind: &str, name: &str) -> Option<&Object> {
        let is_of_config_map = matches!(source, Source::ConfigMap(_));
        self.object(kind, name)
            .filter(|object| object.original.is_some() && object.is_of_config_map() == is_of_config_map)
    }
}

impl Object {
    /// Whether it is an entry of MetalLB's ConfigMap, whose name need not be that of an object.
    pub(super) fn is_of_config_map(&self) -> bool {
        self.original.as_ref().is_some_and(|original| !is_metallb(original))
    }
}

fn is_configuration(document: &Document) -> bool {
    is_metallb(&document.value) && !OTHER_KINDS.contains(&document.kind())
}

/// Says that lbstack ignores an object of this namespace, and how to change that.
pub(crate) fn no_effect(namespace: Option<&str>, operator_namespace: &str) -> String {
    let place = match namespace.filter(|namespace| *namespace != operator_namespace) {
        Some(_) => format!(", stop MetalLB's controller, and move it to namespace {operator_namespace}"),
        None => String::new(),
    };
    format!(
        "an object of {GROUP} has no effect on lbstack; to serve it, set `spec.metallbObjects: true` in the stack{place}"
    )
}
