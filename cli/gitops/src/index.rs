//! Finds objects by name without a scan, which keeps the time for a repository linear in its size.

use std::collections::HashMap;
use std::ops::Deref;

use crate::Object;
use crate::yaml::Document;

/// Items by a key and a namespace. An item without a namespace is in every namespace, because the tool that applies a
/// manifest may still set one.
#[derive(Clone, Debug, Default)]
pub struct Index<T>(HashMap<String, Namesakes<T>>);

#[derive(Clone, Debug, Default)]
struct Namesakes<T> {
    all: Vec<T>,
    by_namespace: HashMap<String, Vec<T>>,
    without_namespace: Vec<T>,
}

impl<T: Copy + Default> Index<T> {
    /// Adds an item after those that have the same key.
    pub fn insert(&mut self, key: &str, namespace: Option<&str>, item: T) {
        let namesakes = self.0.entry(key.to_owned()).or_default();
        namesakes.all.push(item);
        match namespace {
            Some(namespace) => namesakes.by_namespace.entry(namespace.to_owned()).or_default().push(item),
            None => namesakes.without_namespace.push(item),
        }
    }

    /// The items with this key in a namespace, or in all. Those that name the namespace come first.
    pub fn get<'a>(&'a self, key: &str, namespace: Option<&str>) -> impl Iterator<Item = T> + use<'a, T> {
        let (exact, unplaced): (&[T], &[T]) = match (self.0.get(key), namespace) {
            (None, _) => (&[], &[]),
            (Some(namesakes), None) => (&namesakes.all, &[]),
            (Some(namesakes), Some(namespace)) => {
                (namesakes.by_namespace.get(namespace).map_or(&[], Vec::as_slice), &namesakes.without_namespace)
            }
        };
        exact.iter().chain(unplaced).copied()
    }

    /// Adds an item under the name of a document, and under that of the Secret which a controller makes from it.
    pub(crate) fn insert_named(&mut self, document: &Document, item: T) {
        self.insert(document.name(), document.namespace(), item);
        if let Some(secret) = document.secret_name().filter(|secret| *secret != document.name()) {
            self.insert(secret, document.namespace(), item);
        }
    }
}

/// The objects of one cluster, in the order of the build.
#[derive(Debug, Default)]
pub struct Objects {
    all: Vec<Object>,
    by_name: Index<usize>,
    by_id: HashMap<String, Vec<usize>>,
}

impl Objects {
    /// Adds an object at the end.
    pub fn push(&mut self, object: Object) {
        self.by_name.insert_named(&object.document, self.all.len());
        self.by_id.entry(object.document.id()).or_default().push(self.all.len());
        self.all.push(object);
    }

    /// The object that a reference names.
    pub fn find(&self, kind: &str, name: &str, namespace: Option<&str>) -> Option<&Object> {
        self.named(name, namespace).find(|object| object.document.kind() == kind && object.document.name() == name)
    }

    /// The objects of any kind that have this name, or that make a Secret of this name.
    pub fn named<'a>(&'a self, name: &str, namespace: Option<&str>) -> impl Iterator<Item = &'a Object> + use<'a> {
        self.by_name.get(name, namespace).map(|position| &self.all[position])
    }

    /// The definitions of the object with this [`Document::id`]. Overlays may give it several.
    pub fn with_id<'a>(&'a self, id: &str) -> impl Iterator<Item = &'a Object> + use<'a> {
        self.by_id.get(id).into_iter().flatten().map(|position| &self.all[*position])
    }

    /// The Flux Kustomization, Application or release that applies an object.
    pub fn applier_of(&self, object: &Object) -> Option<&Object> {
        self.with_id(object.applied_by.as_deref()?).next()
    }
}

impl Deref for Objects {
    type Target = [Object];

    fn deref(&self) -> &[Object] {
        &self.all
    }
}

impl FromIterator<Object> for Objects {
    fn from_iter<I: IntoIterator<Item = Object>>(all: I) -> Self {
        let mut objects = Self::default();
        for object in all {
            objects.push(object);
        }
        objects
    }
}
