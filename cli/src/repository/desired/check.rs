//! Checks the desired state as the API server and the operator do, and locates what they refuse.

use crds::condition::Reason;
use crds::names::{GROUP, VERSION};
use operator_core::address::input::notation::without_leading_zeros;
use operator_core::stack::configuration::Evaluation;
use operator_core::stack::error::ValidationError;
use operator_core::stack::input::password::Password;
use serde_json::{Value, json};

use super::{Desired, Object};
use crate::repository::finding::Finding;
use crate::repository::kinds::STACK;
use crate::repository::schema::{Schemas, is_secret};

impl Desired {
    /// Checks each object by itself and sets its defaults. `old` is the state that this one replaces.
    pub(crate) fn admit(&mut self, schemas: &mut Schemas, old: Option<&Self>) {
        let mut found = Vec::new();
        for object in &mut self.objects {
            let old = old.and_then(|old| old.object(object.document.kind(), object.document.name()));
            let mut violations = schemas.admit(&mut object.document.value, old.map(|old| &old.document.value));
            violations.retain(|violation| violation.field != "metadata.name" || !object.is_of_config_map());
            for violation in violations {
                let place = object.place_of(&violation.path());
                found.push(Finding { place, ..object.error(&violation.field, violation.message) });
            }
            found.extend(check_values(object, schemas));
            found.extend(check_namespace(object, self.namespace.as_deref()));
        }
        self.report(found);
    }

    /// Adds what the operator's evaluation of these manifests has found.
    pub(crate) fn report_evaluation(&mut self, evaluation: &Evaluation) {
        let mut found = Vec::new();
        if let Some(stack) = self.stack() {
            // The operator refuses a spec or values file as a whole, and the schema check has already reported why.
            let is_reported = |error: &&ValidationError| self.has_errors() && !error.field.starts_with("spec.");
            let errors = evaluation.errors.iter().filter(|error| !is_reported(error)).map(|error| locate(stack, error));
            let warnings = evaluation.warnings.iter().map(|text| stack.error("spec.valuesFrom", text).into_warning());
            found.extend(errors.chain(warnings));
        }
        for result in &evaluation.direct {
            let Some(object) = self.object(result.kind, &result.name) else { continue };
            found.extend(result.error.iter().map(|error| {
                // A separate object waits for what it refers to, which may be in another repository.
                let finding = locate(object, error);
                if error.reason == Reason::ReferenceNotFound { finding.into_warning() } else { finding }
            }));
            found.extend(result.warning.iter().map(|(_, message)| object.error("", message).into_warning()));
        }
        for problem in evaluation.metallb.problems.iter().filter(|it| it.error.reason == Reason::NameTaken) {
            let object = self.object_of(&problem.source, problem.kind.as_str(), &problem.name);
            found.extend(object.map(|object| locate(object, &problem.error)));
        }
        found.extend(evaluation.passwords.iter().filter_map(|(peer, password)| self.password_warning(peer, password)));
        self.report(found);
    }

    fn password_warning(&self, peer: &str, password: &Password) -> Option<Finding> {
        let message = format!("the password {}", password.warning()?);
        let inline = format!("spec.bgpPeers[{peer}]");
        let (object, field) = match self.stack().filter(|stack| stack.has(&inline)) {
            Some(stack) => (stack, inline.as_str()),
            None => (self.object("BGPPeer", peer)?, "spec"),
        };
        Some(object.error(field, message).into_warning())
    }

    pub(crate) fn has_errors(&self) -> bool {
        self.findings.iter().any(Finding::is_error)
    }

    /// Adds findings, except those that follow from an earlier error in the same field.
    pub(crate) fn report(&mut self, mut found: Vec<Finding>) {
        let is_same = |earlier: &Finding, new: &Finding| {
            let is_of_spec = earlier.field.starts_with("spec") || earlier.field.starts_with("stack");
            let is_within = new.field.is_empty() || !is_of_spec || leaf(&earlier.field) == leaf(&new.field);
            earlier.is_error()
                && earlier.place.file == new.place.file
                && earlier.place.line == new.place.line
                && is_within
        };
        found.retain(|new| !self.findings.iter().any(|earlier| is_same(earlier, new)));
        self.findings.extend(found);
        self.findings.sort();
        self.findings.dedup();
    }
}

/// The end of a path. The API server and the operator write the beginning differently: `pools[0]`, `pools[main]`.
fn leaf(field: &str) -> &str {
    field.rsplit('.').next().unwrap_or_default()
}

/// Checks each values file as if it were the spec of a stack.
fn check_values(stack: &Object, schemas: &mut Schemas) -> Vec<Finding> {
    let mut found = Vec::new();
    for values in stack.layers.iter().filter(|layer| layer.prefix.is_empty()).map(|layer| &layer.document) {
        let api_version = format!("{GROUP}/{VERSION}");
        let mut object =
            json!({"apiVersion": api_version, "kind": STACK, "metadata": {"name": "values"}, "spec": values.value});
        remove_leading_zeros(&mut object["spec"]);
        for violation in schemas.admit(&mut object, None) {
            let within = |path: &str| path.trim_start_matches("spec").trim_start_matches('.').to_owned();
            let (object, place) =
                (format!("values of {}", stack.document.title()), values.place_of(&within(&violation.path())));
            found.push(Finding { object, field: within(&violation.field), ..Finding::at(place, violation.message) });
        }
    }
    found
}

/// The schema refuses a CIDR with leading zeros, but the operator accepts it in values and warns.
fn remove_leading_zeros(spec: &mut Value) {
    let pools = spec.get_mut("pools").and_then(Value::as_array_mut).into_iter().flatten();
    let fields = pools.filter_map(Value::as_object_mut).flatten();
    let lists = fields.filter(|(name, _)| matches!(name.as_str(), "addresses" | "exclude"));
    for entry in lists.filter_map(|(_, list)| list.as_array_mut()).flatten() {
        if let Some(decimal) = entry.as_str().and_then(without_leading_zeros) {
            *entry = decimal.into();
        }
    }
}

fn check_namespace(object: &Object, operator: Option<&str>) -> Option<Finding> {
    let (its, operator) = object.document.namespace().zip(operator).filter(|(its, operator)| its != operator)?;
    let message = format!("{its:?}: the operator reads only namespace {operator}; move it there");
    Some(object.error("metadata.namespace", message))
}

fn locate(object: &Object, error: &ValidationError) -> Finding {
    // Further lines quote the input.
    let why = error.why.lines().next().unwrap_or_default();
    let is_shown = !error.value.is_empty() && !is_secret(&error.field);
    object.error(
        &error.field,
        if is_shown { format!("{}: {why}", crds::quote::quoted(&error.value)) } else { why.to_owned() },
    )
}
