//! Joins a file with its imports, which come from the caller's list or are built in.

use std::collections::{BTreeMap, BTreeSet};

use prost::Message as _;
use prost_reflect::DescriptorPool;
use prost_reflect::prost_types::field_descriptor_proto::Type;
use prost_reflect::prost_types::{DescriptorProto, FieldDescriptorProto, FileDescriptorProto};
use protox::file::{FileResolver, GoogleFileResolver};

use super::names::{Names, join};
use super::options::{Interpreter, Options, float};
use super::source::{Declarations, Source, children, tag};
use super::types::Types;
use super::{brief, builtin, check};
use crate::format::{Import, MAX_SCHEMA_BYTES};

const MAX_FILES: usize = 256;
const MAX_FILE_NAME_BYTES: usize = 256;

/// What other registries call the file that a schema is.
const OWN_FILE: &str = "default";

pub struct Linked {
    /// Has full type names; its options are in `options`.
    pub file: FileDescriptorProto,
    pub options: BTreeMap<Vec<i32>, Options>,
    pub names: Names,
    /// An upper estimate of the bytes that the whole schema holds.
    pub memory: usize,
    /// The messages that a map (`Type::Message`) or a group declares.
    pub inline: BTreeMap<String, Type>,
}

pub fn link(text: &str, imports: &[Import<'_>]) -> Result<(Linked, Types), String> {
    let mut linker = Linker::default();
    let mut source = Source::read(text, &mut linker.declarations)?;
    linker.add_references(imports)?;
    linker.add(OWN_FILE, &source)?;
    // The pool has its own copy.
    (source.file.message_type, source.file.enum_type) = Default::default();
    let Linker { pool, google_files, map_entries, declarations, .. } = linker;
    let own = pool.get_file_by_name(OWN_FILE).ok_or("the schema's own file is missing")?;
    let mut file = FileDescriptorProto {
        dependency: source.file.dependency.clone(),
        public_dependency: source.file.public_dependency.clone(),
        weak_dependency: source.file.weak_dependency.clone(),
        ..own.file_descriptor_proto().clone()
    };
    shorten_defaults(&mut file.extension, &mut file.message_type);
    let inline = check::inline_messages(&pool, &map_entries)?;
    let names = Names::new(&pool);

    let interpreter = Interpreter { pool: &pool, names: &names, map_entries: &map_entries };
    let (mut options, mut size) = (BTreeMap::new(), 0);
    for (path, raw) in &source.options {
        // Only the pool's own descriptor.proto knows the extensions. It may be the schema itself.
        let kind = pool.get_message_by_name(raw.kind.full_name());
        let read = interpreter.read(kind.as_ref().unwrap_or(&raw.kind), &scope_of(&file, path), &raw.encoded);
        let read = read.map_err(|why| source.locate(path, &why))?;
        size += read.settings.iter().map(|(name, value)| name.len() + value.len()).sum::<usize>();
        if size > MAX_SCHEMA_BYTES {
            return Err(format!("the options take more than {MAX_SCHEMA_BYTES} bytes as text"));
        }
        options.insert(path.clone(), read);
    }
    let types = Types::new(&own, &inline, &google_files)?;
    let memory = declarations.memory + 3 * size;
    Ok((Linked { file, options, names, memory, inline }, types))
}

/// Fails if a file uses a type that it does not import, as `protoc` does. [`link`] accepts that, as other registries do.
pub fn check_imports(text: &str, imports: &[Import<'_>]) -> Result<(), String> {
    let mut linker = Linker { is_strict: true, ..Linker::default() };
    let source = Source::read(text.trim_start_matches('\u{feff}'), &mut linker.declarations)?;
    linker.add_references(imports)?;
    linker.add(OWN_FILE, &source)
}

/// `protox` writes 1e300 with all its digits, which Python's runtime rejects the request.
fn shorten_defaults(fields: &mut [FieldDescriptorProto], messages: &mut [DescriptorProto]) {
    for field in fields {
        let shortest = match field.r#type() {
            Type::Float => field.default_value().parse::<f32>().map(|value| float(&value)),
            Type::Double => field.default_value().parse::<f64>().map(|value| float(&value)),
            _ => continue,
        };
        field.default_value = shortest.ok().or(field.default_value.take());
    }
    for message in messages {
        shorten_defaults(&mut message.field, &mut []);
        shorten_defaults(&mut message.extension, &mut message.nested_type);
    }
}

/// The package and the messages around an element.
fn scope_of(file: &FileDescriptorProto, path: &[i32]) -> String {
    let mut scope = file.package().to_owned();
    let (mut messages, mut message_tag) = (&file.message_type, tag::FILE_MESSAGE);
    for &[field, index] in path[..path.len().saturating_sub(2)].as_chunks().0 {
        let Some(message) = messages.get(index as usize).filter(|_| field == message_tag) else { break };
        scope = join(&scope, message.name());
        (messages, message_tag) = (&message.nested_type, tag::NESTED_MESSAGE);
    }
    scope
}

#[derive(Default)]
struct Linker {
    pool: DescriptorPool,
    declarations: Declarations,
    /// The files of `google/protobuf` that were taken from `protox`.
    google_files: BTreeSet<String>,
    map_entries: BTreeSet<String>,
    /// The names of the caller's files that have been added.
    references: Vec<String>,
    /// Whether a file sees only the files that it imports.
    is_strict: bool,
}

impl Linker {
    fn add_references(&mut self, imports: &[Import<'_>]) -> Result<(), String> {
        imports.iter().try_for_each(|import| {
            self.add_reference(import).map_err(|why| format!("in \"{}\": {why}", brief(import.name)))
        })
    }

    fn add_reference(&mut self, import: &Import<'_>) -> Result<(), String> {
        if import.name == OWN_FILE || import.name.len() > MAX_FILE_NAME_BYTES {
            return Err(format!(
                "a reference's name has at most {MAX_FILE_NAME_BYTES} bytes and is not \"{OWN_FILE}\""
            ));
        }
        // Serializers register their copies of `google/protobuf`, but the codec relies on ours.
        if self.pool.get_file_by_name(import.name).is_some() || self.add_google(import.name)? {
            return Ok(());
        }
        let source = Source::read(import.text, &mut self.declarations)?;
        self.add(import.name, &source)?;
        self.references.push(import.name.to_owned());
        Ok(())
    }

    /// Whether there is such a file.
    fn add_google(&mut self, name: &str) -> Result<bool, String> {
        let Ok(file) = GoogleFileResolver::new().open_file(name) else { return Ok(false) };
        let source = Source::from_descriptor(&file.file_descriptor_proto().encode_to_vec(), &mut self.declarations)?;
        self.add(name, &source)?;
        self.google_files.insert(name.to_owned());
        Ok(true)
    }

    /// Whether the file is in the pool now. Recurses only through built-in files.
    fn import(&mut self, name: &str) -> Result<bool, String> {
        if self.pool.get_file_by_name(name).is_some() || self.add_google(name)? {
            return Ok(true);
        }
        let Some(text) = builtin::text(name) else { return Ok(false) };
        let source = Source::read(&text, &mut self.declarations)?;
        self.add(name, &source).map(|()| true)
    }

    /// The pool follows only one level of `import public`, whereas `protoc` follows all.
    fn add_public_imports(&self, imports: &mut Vec<String>) {
        let mut open = Vec::from_iter(imports.iter().filter_map(|name| self.pool.get_file_by_name(name)));
        while let Some(file) = open.pop() {
            for public in file.public_dependencies() {
                if !imports.iter().any(|name| name == public.name()) {
                    imports.push(public.name().to_owned());
                    open.push(public);
                }
            }
        }
    }

    fn add(&mut self, name: &str, source: &Source) -> Result<(), String> {
        if self.pool.files().len().max(source.file.dependency.len()) >= MAX_FILES {
            return Err(format!("a schema and its imports may be at most {MAX_FILES} files"));
        }
        // Other registries accept a reference whose name is not that of its import.
        let has_spare_reference = self.references.iter().any(|name| !source.file.dependency.contains(name));
        for (path, import) in children(&[], tag::FILE_IMPORT, &source.file.dependency) {
            let why = match self.import(import) {
                Ok(true) => continue,
                Ok(false) if has_spare_reference => continue,
                Ok(false) => "is neither built in nor among the references before this file; nothing is fetched".into(),
                Err(why) => format!("cannot be added: {why}"),
            };
            return Err(source.locate(&path, &format!("the import \"{import}\" {why}")));
        }
        check::file(&source.file).map_err(|(path, why)| source.locate(&path, &why))?;
        let mut file = FileDescriptorProto { name: Some(name.to_owned()), ..source.file.clone() };
        if !self.is_strict || file.dependency.iter().any(|import| self.pool.get_file_by_name(import).is_none()) {
            // As in Karapace, a file sees each reference, whether it imports it or not.
            file.dependency = self.pool.files().map(|file| file.name().to_owned()).collect();
            (file.public_dependency, file.weak_dependency) = Default::default();
        } else {
            self.add_public_imports(&mut file.dependency);
        }
        check::take_map_entries(source.file.package(), &mut file.message_type, &mut self.map_entries);
        let added = self.pool.add_file_descriptor_proto(file);
        added.map_err(|error| source.locate(error.path().unwrap_or_default(), &error.to_string()))
    }
}
