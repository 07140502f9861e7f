//! Reads a file into a [`Spec`], and reports the first mistake of every entry.

use std::collections::{BTreeMap, BTreeSet};

use raftsman_changes::topics::is_internal;
use raftsman_changes::values::{Scope, boolean, integer, normalize_entity};
use raftsman_client::QuotaEntity;
use raftsman_metadata::{Acl, Operation, PatternType, Permission, Resource, ResourceType};
use raftsman_settings::syntax::{elements, similar};
use raftsman_types::validate_topic_name;

use super::spec::{ENTITY_TYPES, Lines, PARTIAL_KEY, Settings, Spec, Subject, Topic, operation_name, resource_key};
use super::yaml::{Member, Mistake, Value, load, mistake};

const SECTIONS: [&str; 4] = ["topics", "groups", "acls", "quotas"];
const DEFAULT_ENTITY_KEYS: [&str; 3] = ["default-user", "default-client-id", "default-ip"];
/// Top-level keys with this prefix only hold anchors.
const IGNORED_PREFIX: &str = "x-";
/// The limit of strings in Kafka's protocol.
const MAX_TEXT_BYTES: usize = i16::MAX as usize;

pub fn parse(text: &str) -> Result<(Spec, Lines), Vec<Mistake>> {
    let mut file = File::default();
    for document in load(text).map_err(|mistake| vec![mistake])? {
        match &document.value {
            Value::Null => {}
            Value::Map(members) => {
                if let Some(mark) = members.iter().find(|member| &*member.key == PARTIAL_KEY) {
                    file.lines.partial = Some(mark.line);
                }
                let sections = members.iter().filter(|member| !member.key.starts_with(IGNORED_PREFIX));
                sections.for_each(|section| file.add_section(section));
            }
            _ => file.report(mistake(document.line, format!("expected the keys {}", SECTIONS.join(", ")))),
        }
    }
    if file.mistakes.is_empty() && file.spec == Spec::default() {
        file.report(mistake(1, format!("the file declares nothing; expected a list under {}", SECTIONS.join(", "))));
    }
    let Spec { groups, acls, quotas, .. } = &file.spec;
    let lacks_list = [("groups", groups.is_none()), ("acls", acls.is_none()), ("quotas", quotas.is_none())];
    file.lines.blank_sections.retain(|name, _| lacks_list.contains(&(*name, true)));
    if file.mistakes.is_empty() { Ok((file.spec, file.lines)) } else { Err(file.mistakes) }
}

#[derive(Default)]
struct File {
    spec: Spec,
    lines: Lines,
    mistakes: Vec<Mistake>,
}

impl File {
    fn report(&mut self, result: Result<(), Mistake>) {
        self.mistakes.extend(result.err());
    }

    fn add_section(&mut self, section: &Member) {
        let name = match known_key(section, &SECTIONS) {
            Ok(name) => name,
            Err(mistake) => return self.mistakes.push(mistake),
        };
        let entries = match &section.node.value {
            Value::Null => {
                self.lines.blank_sections.insert(name, section.line);
                return;
            }
            Value::List(entries) => entries,
            _ => return self.report(mistake(section.line, format!("{name} must be a list: begin each entry with -"))),
        };
        let add: fn(&mut File, usize, &Value) -> Result<(), Mistake> = match name {
            "topics" => {
                self.spec.topics.get_or_insert_default();
                File::add_topic
            }
            "groups" => {
                self.spec.groups.get_or_insert_default();
                File::add_group
            }
            "acls" => {
                self.spec.acls.get_or_insert_default();
                File::add_acls
            }
            _ => {
                self.spec.quotas.get_or_insert_default();
                File::add_quota
            }
        };
        for entry in entries.iter() {
            let result = add(self, entry.line, &entry.value);
            self.report(result);
        }
    }

    fn add_topic(&mut self, line: usize, value: &Value) -> Result<(), Mistake> {
        let entry = Entry::new(line, value, &["name", "partitions", "replication-factor", "config"])?;
        let member = entry.required("name")?;
        let name = name_in(member)?.to_owned();
        validate_topic_name(&name).or_else(|error| mistake(member.line, error.to_string()))?;
        if is_internal(&name) {
            return mistake(member.line, format!("{name} is an internal topic, which the cluster manages; remove it"));
        }
        let topic = Topic {
            partitions: entry.get("partitions").map(count).transpose()?,
            replication_factor: entry.get("replication-factor").map(count).transpose()?,
            config: self.declare(Subject::Topic(name.clone()), Scope::Topic, &entry)?,
        };
        self.spec.topics.get_or_insert_default().insert(name, topic);
        Ok(())
    }

    fn add_group(&mut self, line: usize, value: &Value) -> Result<(), Mistake> {
        let entry = Entry::new(line, value, &["name", "config"])?;
        let name = name_in(entry.required("name")?)?.to_owned();
        let config = self.declare(Subject::Group(name.clone()), Scope::Group, &entry)?;
        self.spec.groups.get_or_insert_default().insert(name, config);
        Ok(())
    }

    fn add_quota(&mut self, line: usize, value: &Value) -> Result<(), Mistake> {
        let keys = [ENTITY_TYPES, DEFAULT_ENTITY_KEYS].concat();
        let entry = Entry::new(line, value, &[&keys[..], &["config"]].concat())?;
        let mut entity = QuotaEntity::new();
        for (kind, default_key) in ENTITY_TYPES.into_iter().zip(DEFAULT_ENTITY_KEYS) {
            let name = match (entry.get(kind), entry.get(default_key)) {
                (None, None) => continue,
                (Some(member), None) => Some(name_in(member)?.to_owned()),
                (None, Some(member)) => require_true(member).map(|()| None)?,
                (Some(_), Some(member)) => return mistake(member.line, format!("{default_key} contradicts {kind}")),
            };
            entity.insert(kind.to_owned(), name);
        }
        if entity.is_empty() {
            return mistake(line, format!("a quota needs one of {}", keys.join(", ")));
        }
        let entity = normalize_entity(entity);
        let config = self.declare(Subject::Quota(entity.clone()), Scope::Quota, &entry)?;
        self.spec.quotas.get_or_insert_default().insert(entity, config);
        Ok(())
    }

    /// Entries may overlap, because an ACL that is given twice is not ambiguous.
    fn add_acls(&mut self, line: usize, value: &Value) -> Result<(), Mistake> {
        let resource_keys = Vec::from_iter(ResourceType::VALUES.iter().copied().map(resource_key));
        let keys = [&["principal", "operations", "pattern", "permission", "host"], &resource_keys[..]].concat();
        let entry = Entry::new(line, value, &keys)?;
        let mut resources = ResourceType::VALUES.iter().filter_map(|it| Some((*it, entry.get(resource_key(*it))?)));
        let (Some((resource_type, resource)), None) = (resources.next(), resources.next()) else {
            return mistake(line, format!("an ACL needs exactly one of {}", resource_keys.join(", ")));
        };
        let patterns = [("literal", PatternType::Literal), ("prefixed", PatternType::Prefixed)];
        let permissions = [("allow", Permission::Allow), ("deny", Permission::Deny)];
        let acl = Acl {
            principal: principal(entry.required("principal")?)?.into(),
            resource_type,
            name: match resource_type {
                ResourceType::Cluster => require_true(resource).map(|()| Resource::Cluster.name())?.into(),
                _ => name_in(resource)?.into(),
            },
            pattern_type: entry.choice("pattern", &patterns)?,
            host: entry.get("host").map_or(Ok("*"), host)?.into(),
            operation: Operation::All,
            permission: entry.choice("permission", &permissions)?,
        };
        for operation in operations(entry.required("operations")?)? {
            let acl = Acl { operation, ..acl.clone() };
            self.lines.entries.entry(Subject::Acl(acl.clone())).or_insert(line);
            self.spec.acls.get_or_insert_default().insert(acl);
        }
        Ok(())
    }

    /// Records the lines of an entry, and returns its settings.
    fn declare(&mut self, subject: Subject, scope: Scope, entry: &Entry<'_>) -> Result<Settings, Mistake> {
        if let Some(first) = self.lines.entries.get(&subject) {
            return mistake(entry.line, format!("{subject} is already declared in line {first}"));
        }
        self.lines.entries.insert(subject.clone(), entry.line);
        for (key, member) in &entry.members {
            self.lines.keys.insert((subject.clone(), (*key).to_owned()), member.line);
        }
        let mut settings = Settings::new();
        let Some(config) = entry.get("config") else { return Ok(settings) };
        let members = match &config.node.value {
            Value::Null => return Ok(settings),
            Value::Map(members) => members,
            _ => return mistake(config.line, "config must be a map, with lines such as `retention.ms: 86400000`"),
        };
        for member in members.iter() {
            let name = scope.normalize_name(&member.key);
            let text = joined(member)?;
            let value = scope
                .normalize_value(&name, &text)
                .or_else(|expected| mistake(member.line, format!("{name} must be {expected}, not {text:?}")))?;
            if settings.insert(name.clone(), value).is_some() {
                return mistake(member.line, format!("duplicate key {name}"));
            }
            self.lines.keys.insert((subject.clone(), name), member.line);
        }
        Ok(settings)
    }
}

/// An entry of a section, with the standard spelling of its keys.
struct Entry<'a> {
    line: usize,
    members: BTreeMap<&'static str, &'a Member>,
}

impl<'a> Entry<'a> {
    fn new(line: usize, value: &'a Value, keys: &[&'static str]) -> Result<Entry<'a>, Mistake> {
        let Value::Map(all) = value else {
            return mistake(line, format!("an entry must be a map, such as `- {}: ...`", keys[0]));
        };
        let mut members = BTreeMap::new();
        for member in all.iter() {
            let key = known_key(member, keys)?;
            if members.insert(key, member).is_some() {
                return mistake(member.line, format!("duplicate key {key}"));
            }
        }
        Ok(Entry { line, members })
    }

    fn get(&self, key: &str) -> Option<&'a Member> {
        self.members.get(key).copied()
    }

    fn required(&self, key: &str) -> Result<&'a Member, Mistake> {
        self.get(key).map_or_else(|| mistake(self.line, format!("the entry has no {key}")), Ok)
    }

    /// The first choice is the default.
    fn choice<T: Copy>(&self, key: &str, [first, second]: &[(&str, T); 2]) -> Result<T, Mistake> {
        let Some(member) = self.get(key) else { return Ok(first.1) };
        let text = text_in(member)?;
        match [first, second].into_iter().find(|(word, _)| folded(word) == folded(text)) {
            Some((_, chosen)) => Ok(*chosen),
            None => mistake(member.line, format!("{key} must be {} or {}, not {text:?}", first.0, second.0)),
        }
    }
}

/// Makes `replication-factor`, `replication_factor` and `replicationFactor` equal.
fn folded(word: &str) -> String {
    word.trim().replace(['-', '_', '.'], "").to_ascii_lowercase()
}

fn known_key(member: &Member, keys: &[&'static str]) -> Result<&'static str, Mistake> {
    let written = folded(&member.key);
    if let Some(key) = keys.iter().find(|key| folded(key) == written) {
        return Ok(key);
    }
    let remedy = match similar(&member.key, keys.iter().copied()) {
        Some(meant) => format!("did you mean {meant}?"),
        None => format!("expected {}", keys.join(", ")),
    };
    mistake(member.line, format!("unknown key {:?}; {remedy}", member.key))
}

fn check_length(member: &Member, value: &str) -> Result<(), Mistake> {
    if value.len().max(member.key.len()) > MAX_TEXT_BYTES {
        return mistake(member.line, format!("a key or value has more than {MAX_TEXT_BYTES} bytes"));
    }
    Ok(())
}

fn text_in(member: &Member) -> Result<&str, Mistake> {
    let Member { key, line, node } = member;
    match &node.value {
        Value::Text(text) => check_length(member, text).map(|()| &**text),
        Value::Null => mistake(*line, format!("{key} has no value; give it one, or remove the line")),
        _ => mistake(*line, format!("{key} must be a single value")),
    }
}

fn name_in(member: &Member) -> Result<&str, Mistake> {
    match text_in(member)? {
        "" => mistake(member.line, format!("{} must not be empty", member.key)),
        name => Ok(name),
    }
}

/// A single value, or the items of a list with commas between them.
fn joined(member: &Member) -> Result<String, Mistake> {
    let Value::List(items) = &member.node.value else { return text_in(member).map(str::to_owned) };
    let texts = items.iter().map(|item| text_in(&Member { node: item.clone(), ..member.clone() }).map(str::to_owned));
    let text = texts.collect::<Result<Vec<_>, _>>()?.join(",");
    check_length(member, &text).map(|()| text)
}

fn count<T: TryFrom<i64>>(member: &Member) -> Result<T, Mistake> {
    let text = text_in(member)?;
    match integer(text).filter(|number| *number > 0).map(T::try_from) {
        Some(Ok(count)) => Ok(count),
        Some(Err(_)) => mistake(member.line, format!("{} is too large", member.key)),
        None => mistake(member.line, format!("{} must be an integer above 0, not {text:?}", member.key)),
    }
}

fn require_true(member: &Member) -> Result<(), Mistake> {
    match boolean(text_in(member)?) {
        Some(true) => Ok(()),
        _ => mistake(member.line, format!("{} can only be true", member.key)),
    }
}

fn principal(member: &Member) -> Result<&str, Mistake> {
    match name_in(member)? {
        name if name.contains(':') => Ok(name),
        name => mistake(member.line, format!("a principal begins with its type, as in User:{name}")),
    }
}

fn host(member: &Member) -> Result<&str, Mistake> {
    match name_in(member)? {
        host if host.contains('/') && !Acl::is_valid_host(host) => {
            mistake(member.line, format!("{host} is not a network such as 10.0.0.0/8"))
        }
        host => Ok(host),
    }
}

fn operations(member: &Member) -> Result<BTreeSet<Operation>, Mistake> {
    let mut operations = BTreeSet::new();
    for word in elements(&joined(member)?) {
        let Some(operation) = Operation::VALUES.iter().find(|it| folded(it.name()) == folded(word)) else {
            let all = Vec::from_iter(Operation::VALUES.iter().copied().map(operation_name)).join(", ");
            return mistake(member.line, format!("unknown operation {word:?}; expected {all}"));
        };
        operations.insert(*operation);
    }
    if operations.is_empty() { mistake(member.line, "operations must not be empty") } else { Ok(operations) }
}
