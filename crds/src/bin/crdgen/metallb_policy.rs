//! Generates the admission policy that applies the CEL rules and bounds of lbstack's kinds to MetalLB's objects.
//!
//! MetalLB checks its objects in a webhook, which goes with its controller. A policy works on any version of the CRDs.

use crds::metallb::{GROUP, KINDS, Kind};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::{
    JSONSchemaProps, JSONSchemaPropsOrArray, ValidationRule,
};
use serde_json::{Value, json};

const NAME: &str = "lbstack-operator-metallb-objects";
const HEADER: &str = "\
# Refuses a metallb.io object in the operator's namespace that breaks a rule or a bound of the same kind of lbstack.dev.
# Generated from crds/src/schema by `make crds`. Change the rules there instead.
";
/// The operator's Role lets it list MetalLB's objects only in its own namespace. A MetalLB elsewhere keeps its own rules.
const IS_IN_OPERATORS_NAMESPACE: &str = "authorizer.serviceAccount(request.namespace, 'lbstack-operator')\
    .group('metallb.io').resource('ipaddresspools').namespace(request.namespace).check('list').allowed()";
/// Matches an empty string, and a number or duration of zero. MetalLB reads those as unset.
const UNSET: &str = "^(0+(ms|s|m|h)?)*$";

/// The policy and its binding.
pub(crate) fn to_yaml() -> Result<String, serde_yaml::ser::Error> {
    let object = |kind: &str, spec: Value| {
        serde_yaml::to_string(
            &json!({"apiVersion": "admissionregistration.k8s.io/v1", "kind": kind, "metadata": {"name": NAME}, "spec": spec}),
        )
    };
    let resources = Vec::from_iter(KINDS.iter().map(|kind| kind.plural));
    let policy = json!({
        // The operator validates every object again.
        "failurePolicy": "Ignore",
        "matchConstraints": {"resourceRules": [{
            "apiGroups": [GROUP],
            "apiVersions": ["v1beta1", "v1beta2"],
            "operations": ["CREATE", "UPDATE"],
            "resources": resources,
        }]},
        "matchConditions": [
            {"name": "new-spec", "expression": "oldObject == null || dyn(object).?spec != dyn(oldObject).?spec"},
            {"name": "in-the-operators-namespace", "expression": IS_IN_OPERATORS_NAMESPACE},
        ],
        "validations": Vec::from_iter(KINDS.iter().flat_map(validations)),
    });
    let binding = json!({"policyName": NAME, "validationActions": ["Deny"]});
    let [policy, binding] = [("ValidatingAdmissionPolicy", policy), ("ValidatingAdmissionPolicyBinding", binding)]
        .map(|(kind, spec)| object(kind, spec));
    Ok(format!("{HEADER}{}---\n{}", policy?, binding?))
}

fn validations(kind: &Kind) -> Vec<Value> {
    let schema = crds::schema::of(kind.name).and_then(|schema| schema.properties?.remove("spec")).unwrap_or_default();
    let mut found = Vec::new();
    for (name, field) in schema.properties.iter().flatten().filter(|(name, _)| kind.fields().any(|it| it == *name)) {
        let values = format!("[dyn(object).?spec.?{name}].filter(it, it.hasValue()).map(it, it.value())");
        collect(kind, &format!("spec.{name}"), &values, field, &mut found);
    }

    // MetalLB stores zeros in the unset fields of a peer. Only the rules that ask for a field can take those as set.
    let holds_with_zeros = |rule: &&ValidationRule| kind.name != "BGPPeer" || rule.rule.starts_with("has(");
    let between_fields = schema.x_kubernetes_validations.iter().flatten().filter(holds_with_zeros).cloned();
    let required = schema.required.iter().flatten().map(|name| ValidationRule {
        field_path: Some(format!(".{name}")),
        ..rule(format!("has(self.{name}) && self.{name} != []"), "is required".to_owned())
    });
    for rule in required.chain(between_fields) {
        let field = format!("spec{}", rule.field_path.as_deref().unwrap_or_default());
        found.push(validation(kind, &field, "[dyn(object).?spec.orValue({})]", &rule));
    }
    found
}

fn rule(rule: String, message: String) -> ValidationRule {
    ValidationRule { rule, message: Some(message), ..ValidationRule::default() }
}

/// Adds the rules of a field and of all below it. `values` is an expression for the list of the field's values.
fn collect(kind: &Kind, field: &str, values: &str, schema: &JSONSchemaProps, found: &mut Vec<Value>) {
    let bounds = (schema.minimum.zip(schema.maximum))
        .map(|(least, most)| rule(format!("self >= {least} && self <= {most}"), format!("must be {least} to {most}")));
    for rule in schema.x_kubernetes_validations.iter().flatten().chain(&bounds) {
        let set = format!("{values}.filter(it, !string(it).matches('{UNSET}'))");
        let mut entry = validation(kind, field, &set, rule);
        let message = json!(format!(": {}", rule.message.as_deref().unwrap_or_default()));
        entry["messageExpression"] =
            format!("'{field}: ' + strings.quote(string({set}.filter(self, !({}))[0])) + {message}", rule.rule).into();
        found.push(entry);
    }

    if let Some(JSONSchemaPropsOrArray::Schema(item)) = &schema.items {
        collect(kind, field, &format!("({values} + [[]])[0]"), item, found);
    }
    for (name, below) in schema.properties.iter().flatten() {
        let values = format!("{values}.filter(it, has(it.{name})).map(it, it.{name})");
        collect(kind, &format!("{field}.{name}"), &values, below, found);
    }
}

/// A rule calls its value `self`, so that is the name of the loop's variable.
fn validation(kind: &Kind, field: &str, values: &str, rule: &ValidationRule) -> Value {
    json!({
        "expression": format!("request.kind.kind != '{}' || {values}.all(self, {})", kind.name, rule.rule),
        "message": format!("{field}: {}", rule.message.as_deref().unwrap_or_default()),
        "reason": "Invalid",
    })
}
