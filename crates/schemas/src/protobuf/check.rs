//! What `prost-reflect` does not check: shapes on which it would panic or take quadratic time, and
//! descriptors that no text can stand for.

use std::collections::{BTreeMap, BTreeSet};

use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto};
use prost_reflect::{DescriptorPool, Kind};

use super::names::{join, split};
use super::source::{children, tag};

const MAX_NAME_BYTES: usize = 512;
const MAX_PACKAGE_PARTS: usize = 32;
/// Fields of one message, or constants of one enum.
const MAX_MEMBERS: usize = 10_000;
/// Reserved and extension ranges of one message or enum.
const MAX_RANGES: usize = 1_000;

/// An element's path, and what is wrong with it.
pub type Problem = (Vec<i32>, String);

/// Checks a file whose type names are not resolved yet.
pub fn file(file: &FileDescriptorProto) -> Result<(), Problem> {
    let package = file.package();
    let is_valid = package.split('.').all(is_identifier) && package.split('.').count() <= MAX_PACKAGE_PARTS;
    if !package.is_empty() && (!is_valid || package.len() > MAX_NAME_BYTES) {
        let why = format!("a package is at most {MAX_PACKAGE_PARTS} identifiers and {MAX_NAME_BYTES} bytes");
        return Err((vec![tag::FILE_PACKAGE], why));
    }
    for (path, child) in children(&[], tag::FILE_MESSAGE, &file.message_type) {
        message(&path, package, child)?;
    }
    for (path, child) in children(&[], tag::FILE_ENUM, &file.enum_type) {
        enumeration(&path, package, child)?;
    }
    for (path, child) in children(&[], tag::FILE_EXTENSION, &file.extension) {
        field(&path, package, child)?;
    }
    for (path, service) in children(&[], tag::FILE_SERVICE, &file.service) {
        let scope = name(&path, package, service.name())?;
        for (path, method) in children(&path, tag::MEMBER, &service.method) {
            name(&path, &scope, method.name())?;
        }
    }
    Ok(())
}

fn is_identifier(name: &str) -> bool {
    name.starts_with(|first: char| !first.is_ascii_digit())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

/// Returns the full name.
fn name(path: &[i32], scope: &str, name: &str) -> Result<String, Problem> {
    let full_name = join(scope, name);
    if full_name.len() > MAX_NAME_BYTES {
        return Err((path.to_vec(), format!("a full name has more than {MAX_NAME_BYTES} bytes: {full_name}")));
    }
    if !is_identifier(name) {
        return Err((path.to_vec(), format!("the name {name:?} is not an identifier")));
    }
    Ok(full_name)
}

fn message(path: &[i32], scope: &str, proto: &DescriptorProto) -> Result<(), Problem> {
    let scope = name(path, scope, proto.name())?;
    let reserved = proto.reserved_range.iter().map(|range| (range.start(), range.end()));
    let ranges = reserved.chain(proto.extension_range.iter().map(|range| (range.start(), range.end())));
    members(path, &scope, proto.field.len(), ranges.map(|(start, end)| (start, end.saturating_sub(1))).collect())?;
    let extensions = children(path, tag::NESTED_EXTENSION, &proto.extension);
    for (path, child) in children(path, tag::MEMBER, &proto.field).into_iter().chain(extensions) {
        field(&path, &scope, child)?;
    }
    for (path, oneof) in children(path, tag::ONEOF, &proto.oneof_decl) {
        name(&path, &scope, oneof.name())?;
    }
    for (path, child) in children(path, tag::NESTED_ENUM, &proto.enum_type) {
        enumeration(&path, &scope, child)?;
    }
    for (path, child) in children(path, tag::NESTED_MESSAGE, &proto.nested_type) {
        message(&path, &scope, child)?;
    }
    Ok(())
}

fn enumeration(path: &[i32], scope: &str, proto: &EnumDescriptorProto) -> Result<(), Problem> {
    let ranges = proto.reserved_range.iter().map(|range| (range.start(), range.end())).collect();
    members(path, &name(path, scope, proto.name())?, proto.value.len(), ranges)?;
    for (path, constant) in children(path, tag::MEMBER, &proto.value) {
        name(&path, scope, constant.name())?;
    }
    Ok(())
}

/// The ranges include their ends.
fn members(path: &[i32], owner: &str, count: usize, mut ranges: Vec<(i32, i32)>) -> Result<(), Problem> {
    ranges.sort_unstable();
    let why = if count > MAX_MEMBERS || ranges.len() > MAX_RANGES {
        format!("{owner} has more than {MAX_MEMBERS} members or {MAX_RANGES} ranges")
    } else if ranges.iter().any(|(start, end)| start > end) {
        format!("a range of {owner} ends before it starts")
    } else if ranges.windows(2).any(|pair| pair[0].1 >= pair[1].0) {
        format!("two reserved or extension ranges of {owner} overlap")
    } else {
        return Ok(());
    };
    Err((path.to_vec(), why))
}

fn field(path: &[i32], scope: &str, proto: &FieldDescriptorProto) -> Result<(), Problem> {
    let full_name = name(path, scope, proto.name())?;
    let has_bad_escape = |text: &str| {
        !text.is_ascii()
            || text.replace("\\\\", "_").split('\\').skip(1).any(|rest| rest.starts_with(['4', '5', '6', '7']))
    };
    let why = if proto.type_name().is_empty() && proto.r#type.is_none_or(|number| Type::try_from(number).is_err()) {
        format!("{full_name} has no type")
    } else if proto.r#type() == Type::Bytes && has_bad_escape(proto.default_value()) {
        format!("the default of {full_name} is not escaped properly")
    } else if proto.json_name().len() > MAX_NAME_BYTES {
        format!("a JSON name has more than {MAX_NAME_BYTES} bytes: that of {full_name}")
    } else {
        return Ok(());
    };
    Err((path.to_vec(), why))
}

/// Clears `map_entry` and collects the full names of the messages that had it. To `prost-reflect` a
/// map is then a list of entries, which keeps their order.
pub fn take_map_entries(scope: &str, messages: &mut [DescriptorProto], entries: &mut BTreeSet<String>) {
    for message in messages {
        let full_name = join(scope, message.name());
        take_map_entries(&full_name, &mut message.nested_type, entries);
        if message.options.take().is_some_and(|options| options.map_entry()) {
            entries.insert(full_name);
        }
    }
}

/// Checks that each map and each group is laid out as its text would be. Returns the messages that
/// such fields declare, each with the field's type: `Message` for a map, or `Group`.
pub fn inline_messages(pool: &DescriptorPool, entries: &BTreeSet<String>) -> Result<BTreeMap<String, Type>, String> {
    let mut inline = BTreeMap::new();
    let mut visit = |full_name: &str, proto: &FieldDescriptorProto, kind: Kind| {
        let target = kind.as_message();
        let is_beside = target.is_some_and(|target| split(target.full_name()).0 == split(full_name).0);
        let is_entry = target.is_some_and(|target| entries.contains(target.full_name()));
        let is_valid = match target {
            _ if proto.r#type() != Type::Group && !is_entry => return Ok(()),
            Some(target) if proto.r#type() == Type::Group => {
                !is_entry && target.name().to_ascii_lowercase() == proto.name()
            }
            Some(target) => {
                proto.label() == Label::Repeated && proto.extendee.is_none() && is_map_entry(target.descriptor_proto())
            }
            None => false,
        };
        if !is_beside || !is_valid {
            return Err(format!("{full_name} is not a well-formed map or group"));
        }
        inline.extend(target.map(|target| (target.full_name().to_owned(), proto.r#type())));
        Ok(())
    };
    for message in pool.all_messages() {
        for field in message.fields() {
            visit(field.full_name(), field.field_descriptor_proto(), field.kind())?;
        }
    }
    for field in pool.all_extensions() {
        visit(field.full_name(), field.field_descriptor_proto(), field.kind())?;
    }
    match entries.iter().find(|entry| !inline.contains_key(*entry)) {
        Some(entry) => Err(format!("{entry} has the option map_entry, but no map uses it")),
        None => Ok(inline),
    }
}

fn is_map_entry(entry: &DescriptorProto) -> bool {
    let [key, value] = &entry.field[..] else { return false };
    let is_key = !matches!(key.r#type(), Type::Float | Type::Double | Type::Bytes) && key.type_name().is_empty();
    is_key
        && (key.number(), value.number()) == (1, 2)
        && entry.field.iter().all(|field| field.label() == Label::Optional)
        && entry.nested_type.is_empty()
        && entry.enum_type.is_empty()
        && entry.extension_range.is_empty()
}
