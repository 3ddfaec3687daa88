//! One wrong, added or lost value. The CRD's schema gives the fields and their types.

use crds::schema;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::JSONSchemaProps;
use rand::RngExt as _;
use serde_json::{Map, Value, json};

use super::Author;
use crate::commits::git::{LISTS, PEERS, POOLS, SERVICES, STACK_KIND, Tree, ranges};
use crate::commits::schema as crd;
use crate::commits::shape::{MAX_ROUTERS, router_address};

/// The fields whose effect the models lack, and those that the shape and the steps set.
const UNMODELLED: &str = "affinity apiServer approved bfdProfiles bgpAdvertisements bgpPeers image imagePullSecrets \
    l2Advertisements metallbObjects nodeRules password passwordSecret pools ports priorityClassName profile resources \
    suspend tolerations updateStrategy";

impl Author {
    /// With the tree before a task, the mistake is in an entry that the task has written.
    pub(super) fn make_mistake(&mut self, before_task: Option<&Tree>) {
        let mut entries = Vec::new();
        for (list, kind) in LISTS {
            let is_written = |name: &String| before_task.is_none_or(|old| old[list][name] != self.draft[list][name]);
            entries.extend(self.names(list).into_iter().filter(is_written).map(|name| (list, kind, name)));
        }

        if before_task.is_none() && self.chance(15) {
            let mut stack = self.draft.without(&[&LISTS.map(|(list, _)| list)[..], &[SERVICES, "approved"]].concat()).0;
            let fields = Tree(stack.clone());
            self.spoil(&mut stack, &crd::of(self.shape.form, STACK_KIND).fields, "");
            fields.edits_to(&Tree(stack)).into_iter().for_each(|edit| self.draft.set(&edit.path, edit.value));
        } else if let Some((list, kind, name)) = self.pick(entries) {
            let mut entry = self.draft[list][&name].clone();
            if before_task.is_none() && self.chance(8) {
                entry = Value::Null;
            } else {
                self.spoil(&mut entry, &crd::of(self.shape.form, kind).fields, "");
            }
            self.draft.set(&[list, &name], entry);
        }
    }

    /// Changes, adds or removes one value within `value`, which is the content of `field`.
    fn spoil(&mut self, value: &mut Value, schema: &JSONSchemaProps, field: &str) {
        match value {
            Value::Object(fields) if schema.properties.is_some() => self.spoil_object(fields, schema, field),
            Value::Array(list) if !list.is_empty() => {
                let (position, item) =
                    (self.random.random_range(0..list.len()), schema::items(schema).unwrap_or(schema));
                match self.random.random_range(0..8) {
                    0 => _ = list.remove(position),
                    1 => list.push(self.draw_value(item, field)),
                    _ => self.spoil(&mut list[position], item, field),
                }
            }
            Value::String(text) if schema.enum_.is_none() && self.chance(70) => *text = self.mistype(text),
            Value::Number(number) if self.chance(70) => *value = json!(number.as_i64().unwrap_or_default() + 1),
            Value::Bool(flag) => *flag = !*flag,
            Value::Null | Value::Number(_) | Value::String(_) | Value::Array(_) | Value::Object(_) => {
                *value = self.draw_value(schema, field);
            }
        }
    }

    fn spoil_object(&mut self, fields: &mut Map<String, Value>, schema: &JSONSchemaProps, parent: &str) {
        match self.pick(fields.keys().cloned()).filter(|_| self.chance(65)) {
            Some(field) if self.chance(40) => _ = fields.remove(&field),
            Some(field) => {
                if let Some(schema) = schema::property(schema, &field) {
                    self.spoil(&mut fields[&field], schema, subject(parent, &field));
                }
            }
            None => self.add_field(fields, schema, parent),
        }
    }

    fn add_field(&mut self, fields: &mut Map<String, Value>, schema: &JSONSchemaProps, parent: &str) {
        let is_open =
            |field: &String| !fields.contains_key(field) && UNMODELLED.split_whitespace().all(|it| it != field);
        let open = schema.properties.iter().flatten().filter(|(field, _)| is_open(field));
        if let Some((field, schema)) = self.pick(open) {
            fields.insert(field.clone(), self.draw_value(schema, subject(parent, field)));
        }
    }

    fn draw_value(&mut self, schema: &JSONSchemaProps, field: &str) -> Value {
        if let Some(word) = self.pick(schema.enum_.iter().flatten()) {
            return word.0.clone();
        }

        match schema.type_.as_deref() {
            Some("boolean") => json!(self.chance(50)),
            Some("integer") => {
                let numbers = [1, 2, 28, 30, 100, 64_500, 64_501].map(|number| json!(number));
                self.pick(numbers.into_iter().filter(|number| schema::mismatch(schema, number).is_none())).into()
            }
            Some("array") => json!([self.draw_value(schema::items(schema).unwrap_or(schema), field)]),
            Some("object") if schema::property(schema, "operator").is_some() && schema.properties.is_some() => {
                let (key, value) = self.draw_label(field);
                json!({"key": key, "operator": self.pick(["In", "NotIn"]), "values": [value]})
            }
            Some("object") if schema.properties.is_some() => {
                let mut fields = Map::new();
                for required in schema.required.iter().flatten() {
                    let schema = schema::property(schema, required).unwrap_or(schema);
                    fields.insert(required.clone(), self.draw_value(schema, subject(field, required)));
                }
                if fields.is_empty() {
                    self.add_field(&mut fields, schema, field);
                }
                Value::Object(fields)
            }
            Some("object") => Value::Object(Map::from_iter([self.draw_label(field)])),
            _ => json!(self.draw_text(field)),
        }
    }

    fn draw_label(&mut self, field: &str) -> (String, Value) {
        let label = if field.starts_with("service") { json!({"expose": "yes"}) } else { self.draw_node_label() };
        let (key, value) = label.as_object().and_then(|label| label.iter().next()).expect("it has one key");
        let text = value.as_str().unwrap_or_default();
        (key.clone(), json!(if self.chance(40) { self.mistype(text) } else { text.to_owned() }))
    }

    /// A text of the sort that the field takes, from this cluster where it has one.
    fn draw_text(&mut self, field: &str) -> String {
        let words = |words: &[&str]| Vec::from_iter(words.iter().map(|word| (*word).to_owned()));
        let choices = match field {
            "ipAddressPools" => self.names(POOLS),
            "peers" => self.names(PEERS),
            "service" => self.names(SERVICES).iter().map(|name| format!("web/{name}")).collect(),
            "namespaces" => words(&["web", "team"]),
            "communities" => words(&["64500:100", "65535:65281"]),
            "addresses" | "exclude" => {
                let all = self.draft.entries(POOLS).flat_map(|(_, pool)| ranges(&pool["addresses"]));
                all.map(|range| range.start().to_string()).chain(words(&["192.0.2.240/28"])).collect()
            }
            "peerAddress" | "sourceAddress" | "routerID" | "gateways" => {
                (0..=MAX_ROUTERS).map(|router| router_address(router).to_string()).collect()
            }
            _ if field.to_lowercase().contains("interface") => words(&["eth0", "eth1", "eht0"]),
            _ if field.ends_with("Time") || ["drainFor", "interval"].contains(&field) => words(&["3s", "20s"]),
            _ => Vec::new(),
        };
        self.pick(choices).unwrap_or_else(|| "other".to_owned())
    }

    /// Changes one of the numbers in a text wherever it occurs, or else doubles the last letter.
    fn mistype(&mut self, text: &str) -> String {
        let parts = Vec::from_iter(
            text.chars().collect::<Vec<_>>().chunk_by(|a, b| a.is_numeric() == b.is_numeric()).map(String::from_iter),
        );
        let Some(number) = self.pick(parts.iter().filter_map(|part| part.parse::<u32>().ok())) else {
            return text.chars().chain(text.chars().last()).collect();
        };

        let wrong =
            self.weighted(&[(2, number + 1), (1, number.saturating_sub(1)), (1, number + 10), (1, number / 10)]);
        parts.into_iter().map(|part| if part.parse() == Ok(number) { wrong.to_string() } else { part }).collect()
    }
}

/// The parts of a selector take their meaning from the field that has the selector.
fn subject<'a>(parent: &'a str, field: &'a str) -> &'a str {
    if field.starts_with("match") { parent } else { field }
}
