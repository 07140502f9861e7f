//! Protobuf's scoping: what a name means in a scope, and how to name a type there.

use std::collections::{BTreeMap, BTreeSet};

use prost_reflect::DescriptorPool;

/// Words that mean something else where a type's name can stand.
const KEYWORDS: &str = "bool bytes double enum extend extensions fixed32 fixed64 float group int32 int64 map message \
    oneof option optional repeated required reserved sfixed32 sfixed64 sint32 sint64 stream string uint32 uint64";

pub fn join(scope: &str, name: &str) -> String {
    if scope.is_empty() { name.to_owned() } else { format!("{scope}.{name}") }
}

/// The scope and the simple name.
pub fn split(full_name: &str) -> (&str, &str) {
    full_name.rsplit_once('.').unwrap_or(("", full_name))
}

/// The part of a full name after a scope, if it lies in that scope.
pub fn within<'a>(scope: &str, full_name: &'a str) -> Option<&'a str> {
    if scope.is_empty() { Some(full_name) } else { full_name.strip_prefix(scope)?.strip_prefix('.') }
}

/// A scope and all that enclose it, from the inside out.
fn outward(scope: &str) -> impl Iterator<Item = &str> {
    std::iter::successors(Some(scope), |scope| (!scope.is_empty()).then(|| split(scope).0))
}

#[derive(Default)]
pub struct Names {
    /// For each simple name, the scopes that declare it.
    scopes: BTreeMap<String, BTreeSet<String>>,
    packages: BTreeSet<String>,
}

impl Names {
    pub fn new(pool: &DescriptorPool) -> Names {
        let mut names = Names::default();
        for file in pool.files() {
            for package in outward(file.package_name()).filter(|package| !package.is_empty()) {
                names.packages.insert(package.to_owned());
                names.add(package);
            }
        }
        pool.all_messages().for_each(|message| names.add(message.full_name()));
        pool.all_enums().for_each(|enumeration| names.add(enumeration.full_name()));
        pool.all_extensions().for_each(|extension| names.add(extension.full_name()));
        for service in pool.services() {
            names.add(service.full_name());
            service.methods().for_each(|method| names.add(method.full_name()));
        }
        names
    }

    fn add(&mut self, full_name: &str) {
        let (scope, name) = split(full_name);
        self.scopes.entry(name.to_owned()).or_default().insert(scope.to_owned());
    }

    /// The full name that `name` stands for: the innermost scope that has its first part decides.
    pub fn resolve(&self, scope: &str, name: &str) -> Option<String> {
        if let Some(full_name) = name.strip_prefix('.') {
            return Some(full_name.to_owned());
        }
        let declaring = self.scopes.get(first_part(name))?;
        outward(scope).find(|scope| declaring.contains(*scope)).map(|scope| join(scope, name))
    }

    /// The name that people write: short for a type of the same package, else in full.
    pub fn usual(&self, package: &str, scope: &str, full_name: &str) -> String {
        let local = within(package, full_name).filter(|name| !self.packages.contains(&join(package, first_part(name))));
        let nearest = local.and_then(|_| outward(scope).find_map(|scope| within(scope, full_name)));
        let short = nearest.into_iter().chain(local).find(|name| self.means(scope, name, full_name));
        short.map_or_else(|| self.full(scope, full_name), str::to_owned)
    }

    /// The full name, after a dot only if it would mean something else without.
    pub fn full(&self, scope: &str, full_name: &str) -> String {
        if self.means(scope, full_name, full_name) { full_name.to_owned() } else { format!(".{full_name}") }
    }

    fn means(&self, scope: &str, name: &str, full_name: &str) -> bool {
        let first = first_part(name);
        !KEYWORDS.split(' ').any(|word| word == first) && self.resolve(scope, name).as_deref() == Some(full_name)
    }
}

fn first_part(name: &str) -> &str {
    name.split_once('.').map_or(name, |(first, _)| first)
}
