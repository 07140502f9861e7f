//! Random schemas, and values for them. Two schemas of one seed differ only where noise changes a
//! choice, so they look like two versions.

use std::collections::BTreeMap;

use rand::rngs::SmallRng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};
use serde_json::{Map, Value, json};

const PRIMITIVES: [&str; 8] = ["null", "boolean", "int", "long", "float", "double", "bytes", "string"];

pub struct Generator {
    noise: SmallRng,
    noise_rate: f64,
    /// The full name and the definition of each finished type, by its simple name.
    defined: BTreeMap<String, (String, Value)>,
    /// The full names of the records around the type that is being made.
    enclosing: Vec<String>,
    /// The simple names of the types inside an import.
    hidden: Vec<String>,
}

impl Generator {
    pub fn new(noise_seed: u64, noise_rate: f64) -> Self {
        let noise = SmallRng::seed_from_u64(noise_seed);
        Self { noise, noise_rate, defined: BTreeMap::new(), enclosing: Vec::new(), hidden: Vec::new() }
    }

    pub fn schema(&mut self, seed: u64) -> Value {
        if seed.is_multiple_of(4) { self.any_type(seed, "", 0, true) } else { self.named(seed, "record", "", 0) }
    }

    /// A record to import. Later schemas refer to it, but not to the types inside it.
    pub fn import(&mut self, seed: u64) -> Value {
        let record = self.named(seed, "record", "", 2);
        self.hidden = self.defined.iter().filter(|(_, it)| it.1 != record).map(|(name, _)| name.clone()).collect();
        record
    }

    fn is_noisy(&mut self) -> bool {
        self.noise.random_bool(self.noise_rate)
    }

    fn pick(&mut self, rng: &mut SmallRng, count: usize) -> usize {
        let planned = rng.random::<u32>() as usize % count;
        if self.is_noisy() { self.noise.random_range(0..count) } else { planned }
    }

    fn any_type(&mut self, seed: u64, namespace: &str, depth: usize, may_be_union: bool) -> Value {
        let rng = &mut SmallRng::seed_from_u64(seed);
        let inner = rng.random();
        let mut schema = match self.pick(rng, if depth < 4 { 16 } else { 8 }) {
            0..3 => json!(PRIMITIVES[self.pick(rng, 8)]),
            3 => json!({"type": PRIMITIVES[self.pick(rng, 8)]}),
            4 => json!({"type": "long", "logicalType": "timestamp-millis"}),
            5 => self.named(inner, "enum", namespace, depth),
            6 => self.named(inner, "fixed", namespace, depth),
            7 | 8 => {
                let names = self.defined.iter().filter(|(simple, _)| !self.hidden.contains(simple));
                let names: Vec<_> = names.map(|(_, (full, _))| full).collect();
                json!(names.choose(rng).map_or("int", |name| name.as_str()))
            }
            9 => json!({"type": "array", "items": self.any_type(inner, namespace, depth + 1, true)}),
            10 => json!({"type": "map", "values": self.any_type(inner, namespace, depth + 1, true)}),
            11 | 12 if may_be_union => self.union(rng, namespace, depth),
            13 if !self.enclosing.is_empty() => {
                // Inside a namespace, Avro 1.12 for Java cannot refer to an enclosing record that has none. We can.
                let visible = self.enclosing.iter().filter(|name| namespace.is_empty() || name.contains('.'));
                let outer = Vec::from_iter(visible).choose(rng).copied();
                if may_be_union { json!(["null", outer]) } else { json!({"type": "array", "items": outer}) }
            }
            _ => self.named(inner, "record", namespace, depth),
        };
        self.decorate(&mut schema);
        if may_be_union && !schema.is_array() && schema != "null" && self.is_noisy() {
            return json!(["null", schema]);
        }
        schema
    }

    fn union(&mut self, rng: &mut SmallRng, namespace: &str, depth: usize) -> Value {
        let mut branches = Vec::new();
        for _ in 0..=self.pick(rng, 4) {
            let branch = self.any_type(rng.random(), namespace, depth + 1, false);
            // A branch that comes twice stays if it defines a type, and makes the schema invalid.
            if branch.to_string().contains("\"name\"") || branches.iter().all(|it| self.tag(it) != self.tag(&branch)) {
                branches.push(branch);
            }
        }
        Value::Array(branches)
    }

    fn named(&mut self, seed: u64, kind: &str, enclosing: &str, depth: usize) -> Value {
        let rng = &mut SmallRng::seed_from_u64(seed);
        let usual = format!("T{}", rng.random::<u32>());
        let name = if self.is_noisy() { format!("{usual}x") } else { usual.clone() };
        let namespace = [enclosing, enclosing, enclosing, "", "a", "a.b"][self.pick(rng, 6)];
        let full = if namespace.is_empty() { name.clone() } else { format!("{namespace}.{name}") };
        let mut schema = match self.noise.random_range(0..3) {
            0 if namespace == enclosing => json!({"type": kind, "name": name}),
            1 if !namespace.is_empty() => json!({"type": kind, "name": full}),
            _ => json!({"type": kind, "name": name, "namespace": namespace}),
        };
        if name != usual && self.noise.random_bool(0.7) {
            schema["aliases"] = json!([usual, format!("a.{usual}")]);
        }
        match kind {
            "fixed" => schema["size"] = json!(self.pick(rng, 4)),
            "enum" => {
                schema["symbols"] = json!(["A", "B", "Ç", "D"][..=self.pick(rng, 4)]);
                if self.pick(rng, 3) == 0 {
                    schema["default"] = json!("A");
                }
            }
            _ => {
                self.enclosing.push(full.clone());
                let fields = (0..self.pick(rng, 6)).map(|n| self.field(rng.random(), n, namespace, depth));
                schema["fields"] = fields.collect();
                self.enclosing.pop();
            }
        }
        self.defined.insert(name, (full, schema.clone()));
        schema
    }

    fn field(&mut self, seed: u64, number: usize, namespace: &str, depth: usize) -> Value {
        let rng = &mut SmallRng::seed_from_u64(seed);
        let schema = self.any_type(rng.random(), namespace, depth + 1, true);
        let mut field = json!({"name": format!("f{number}"), "type": schema});
        if self.is_noisy() {
            field["name"] = json!(format!("g{number}"));
            if self.noise.random() {
                field["aliases"] = json!([format!("f{number}")]);
            }
        }
        if self.pick(rng, 2) == 0 {
            let is_wrong = self.is_noisy() && self.noise.random_bool(0.2);
            field["default"] = self.sample(if is_wrong { &Value::Null } else { &schema }, rng, 0, false);
        }
        if self.pick(rng, 8) == 0 {
            field["order"] = json!(["ascending", "descending", "ignore"].choose(rng));
        }
        self.decorate(&mut field);
        field
    }

    /// Adds an attribute that does not affect compatibility.
    fn decorate(&mut self, schema: &mut Value) {
        let Some(members) = schema.as_object_mut() else { return };
        let number = f64::from(self.noise.random_range(-999..999)) * 8f64.powi(self.noise.random_range(-6..9));
        let (key, value) = match self.noise.random_range(0..10) {
            0 => ("doc", json!("naïve \"text\"\t\u{1}/\\ 😀")),
            1 => ("connect.name", json!("io.debezium.Name")),
            2 => ("connect.parameters", json!({"z": [null, true, -7], "a": number})),
            _ => return,
        };
        members.insert(key.to_owned(), value);
    }

    /// The name or kind of a type, and its definition.
    fn resolve<'a>(&'a self, schema: &'a Value) -> (&'a str, &'a Value) {
        let word = schema["name"].as_str().or(schema["type"].as_str()).or(schema.as_str()).unwrap_or("null");
        let definition = self.defined.get(word.rsplit('.').next().unwrap());
        definition.map_or((word, schema), |(full, definition)| (full.as_str(), definition))
    }

    fn tag<'a>(&'a self, schema: &'a Value) -> &'a str {
        self.resolve(schema).0
    }

    /// A value as `decode` shows it, or without tags as a default. At `size` 0, collections are
    /// empty and unions take their first branch.
    pub fn sample(&self, schema: &Value, rng: &mut SmallRng, size: usize, tagged: bool) -> Value {
        let smaller = size.saturating_sub(1);
        if let Value::Array(branches) = schema {
            let branch = if size == 0 { &branches[0] } else { branches.choose(rng).unwrap() };
            let (tag, value) = (self.tag(branch), self.sample(branch, rng, smaller, tagged));
            return if tagged && tag != "null" { json!({tag: value}) } else { value };
        }
        let (tag, schema) = self.resolve(schema);
        let count = rng.random_range(0..=size.min(3));
        let mut latin1 = |length: u64| json!((0..length).map(|_| char::from(rng.random::<u8>())).collect::<String>());
        match schema["type"].as_str().unwrap_or(tag) {
            "null" => Value::Null,
            "bytes" => latin1(count as u64),
            "fixed" => latin1(schema["size"].as_u64().unwrap()),
            "boolean" => json!(rng.random::<bool>()),
            "int" => json!(rng.random::<i32>() >> rng.random_range(0..32)),
            "long" => json!(rng.random::<i64>() >> rng.random_range(0..64)),
            "float" | "double" => json!(f64::from(rng.random_range(-9999..9999)) / 8.0),
            "string" => json!(["", "plain", "Grüße, 世界 😀", "\"\\\n\u{0}"].choose(rng)),
            "enum" => schema["symbols"].as_array().unwrap().choose(rng).unwrap().clone(),
            "array" => (0..count).map(|_| self.sample(&schema["items"], rng, smaller, tagged)).collect(),
            "map" => {
                (0..count).map(|n| (format!("ké{n}"), self.sample(&schema["values"], rng, smaller, tagged))).collect()
            }
            _ => {
                let fields = schema["fields"].as_array().unwrap().iter();
                let member = |field: &Value| {
                    (field["name"].as_str().unwrap().to_owned(), self.sample(&field["type"], rng, smaller, tagged))
                };
                Value::Object(fields.map(member).collect::<Map<_, _>>())
            }
        }
    }

    /// JSON with blanks, and with keys in a random order.
    pub fn text(&mut self, value: &Value) -> String {
        match value {
            Value::Array(items) => format!("[{}]", items.iter().map(|it| self.text(it)).collect::<Vec<_>>().join(", ")),
            Value::Object(members) => {
                let mut members: Vec<_> =
                    members.iter().map(|(key, it)| format!("{}: {}", json!(key), self.text(it))).collect();
                members.shuffle(&mut self.noise);
                format!("{{ {} }}", members.join(",\n"))
            }
            scalar => scalar.to_string(),
        }
    }
}
