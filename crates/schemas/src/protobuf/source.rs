//! Reads one file, from text or from a descriptor, and takes its options out.
//!
//! An element is known by its path, as in `SourceCodeInfo`: pairs of a field's number in
//! descriptor.proto and an index.

use std::collections::BTreeMap;

use base64::Engine;
use base64::alphabet::{STANDARD, URL_SAFE};
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use prost::Message as _;
use prost_reflect::prost_types::{DescriptorProto, EnumDescriptorProto, FileDescriptorProto, UninterpretedOption};
use prost_reflect::{Kind, MessageDescriptor, ReflectMessage};

use super::wire::{Reader, Value, Wire};
use super::{brief, scan};

/// In a schema and all that it imports.
const MAX_DECLARATIONS: usize = 50_000;
const MAX_MEMORY: usize = 96 << 20;
const MEMORY_PER_DECLARATION: usize = 1000;
/// For a name, a number or a type of a declaration.
const MEMORY_PER_VALUE: usize = 100;
/// How often the model repeats a text.
const TEXT_COPIES: usize = 6;
/// Of one element.
const MAX_OPTIONS_BYTES: usize = 64 << 10;
/// The limit of `protoc` and of `protox`.
const MAX_MESSAGE_NESTING: usize = 31;

pub const UNINTERPRETED_OPTION: u32 = 999;

/// Field numbers in descriptor.proto, of which paths are made.
pub mod tag {
    pub const FILE_PACKAGE: i32 = 2;
    pub const FILE_IMPORT: i32 = 3;
    pub const FILE_MESSAGE: i32 = 4;
    pub const FILE_ENUM: i32 = 5;
    pub const FILE_SERVICE: i32 = 6;
    pub const FILE_EXTENSION: i32 = 7;
    /// A message's field, an enum's constant or a service's method.
    pub const MEMBER: i32 = 2;
    pub const NESTED_MESSAGE: i32 = 3;
    pub const NESTED_ENUM: i32 = 4;
    pub const EXTENSION_RANGE: i32 = 5;
    pub const NESTED_EXTENSION: i32 = 6;
    pub const ONEOF: i32 = 8;
}

/// The elements of a list, each with its path.
pub fn children<'a, T>(parent: &[i32], tag: i32, list: &'a [T]) -> Vec<(Vec<i32>, &'a T)> {
    (0..).zip(list).map(|(index, child)| ([parent, &[tag, index][..]].concat(), child)).collect()
}

/// What the files of a schema declare together.
#[derive(Default)]
pub struct Declarations {
    count: usize,
    /// An upper estimate for the parsed schema.
    pub memory: usize,
}

impl Declarations {
    fn add(&mut self, count: usize, memory: usize) -> Result<(), String> {
        (self.count, self.memory) = (self.count + count, self.memory + memory);
        if self.count > MAX_DECLARATIONS {
            return Err(format!("the schema and its imports have more than {MAX_DECLARATIONS} declarations"));
        }
        if self.memory > MAX_MEMORY {
            let limit = MAX_MEMORY >> 20;
            return Err(format!("the schema and its imports would take more than {limit} MiB of memory when parsed"));
        }
        Ok(())
    }

    /// Each declaration has a full name, which repeats the names around it.
    fn add_full_names(
        &mut self,
        scope: usize,
        messages: &[DescriptorProto],
        enums: &[EnumDescriptorProto],
    ) -> Result<(), String> {
        self.add(0, TEXT_COPIES * scope * enums.iter().map(|it| 1 + it.value.len()).sum::<usize>())?;
        for message in messages {
            let scope = scope + message.name().len();
            self.add(0, TEXT_COPIES * scope * (1 + message.field.len() + message.extension.len()))?;
            self.add_full_names(scope, &message.nested_type, &message.enum_type)?;
        }
        Ok(())
    }
}

pub struct RawOptions {
    /// Such as `google.protobuf.FieldOptions`.
    pub kind: MessageDescriptor,
    pub encoded: Vec<u8>,
}

pub struct Source {
    /// Has no options but `map_entry`, `packed` and `allow_alias`, which shape the types.
    pub file: FileDescriptorProto,
    pub options: BTreeMap<Vec<i32>, RawOptions>,
    /// Paths, each with its line and column.
    locations: Vec<(Box<[i32]>, [i32; 2])>,
}

impl Source {
    /// Parses one file, and adds what it declares to `declarations`. The limits apply to all files of a schema
    /// together.
    pub fn read(text: &str, declarations: &mut Declarations) -> Result<Source, String> {
        if text.trim().is_empty() {
            return Err("the schema is empty".to_owned());
        }
        if is_base64(text) {
            let descriptor = from_base64(&text.split_ascii_whitespace().collect::<String>())
                .ok_or("the schema is neither Protobuf's text nor base64")?;
            return Source::from_descriptor(&descriptor, declarations)
                .map_err(|why| format!("the schema is neither Protobuf source nor a valid base64 descriptor: {why}"));
        }
        let plain = scan::without_comments(text).map_err(|(offset, why)| at_offset(text, offset, &why))?;
        let parsed = protox::file::File::from_source("", &plain).map_err(|error| syntax_error(&plain, &error))?;
        let mut file = FileDescriptorProto::from(parsed);
        let locations = file.source_code_info.take().unwrap_or_default().location;
        let locations = locations.into_iter().filter_map(|it| Some((it.path.into(), *it.span.first_chunk()?)));
        let (mut locations, descriptor) = (Vec::from_iter(locations), file.encode_to_vec());
        locations.shrink_to_fit();
        drop(file);
        Ok(Source { locations, ..Source::from_descriptor(&descriptor, declarations)? })
    }

    pub fn from_descriptor(descriptor: &[u8], declarations: &mut Declarations) -> Result<Source, String> {
        let mut options = BTreeMap::new();
        let bare = Rewrite::file(descriptor, declarations, &mut |path, kind, encoded| {
            if encoded.len() > MAX_OPTIONS_BYTES {
                return Err(format!("the options of one element take more than {MAX_OPTIONS_BYTES} bytes"));
            }
            let shaping = shaping_option(kind, &encoded)?;
            if !encoded.is_empty() {
                options.insert(path.to_vec(), RawOptions { kind: kind.clone(), encoded });
            }
            Ok(shaping)
        })?;
        let mut file = FileDescriptorProto::decode(bare.as_slice()).map_err(|error| brief(&error.to_string()))?;
        if file == FileDescriptorProto::default() {
            return Err("it has none of the fields of a FileDescriptorProto".to_owned());
        }
        let others = file.extension.len() + file.service.iter().map(|it| 1 + it.method.len()).sum::<usize>();
        declarations.add(0, TEXT_COPIES * file.package().len() * others)?;
        declarations.add_full_names(file.package().len(), &file.message_type, &file.enum_type)?;
        match file.syntax() {
            "" | "proto2" => file.syntax = None,
            "proto3" => {}
            "editions" => return Err(scan::NO_EDITIONS.to_owned()),
            other => return Err(format!("the syntax \"{}\" is unknown", brief(other))),
        }
        Ok(Source { file, options, locations: Vec::new() })
    }

    /// Puts the line and column of an element before a problem, if the file came as text.
    pub fn locate(&self, path: &[i32], why: &str) -> String {
        let enclosing = self.locations.iter().filter(|(outer, _)| path.starts_with(outer));
        match enclosing.max_by_key(|(outer, _)| outer.len()) {
            Some((_, [line, column])) => format!("line {}, column {}: {}", line + 1, column + 1, brief(why)),
            None => brief(why),
        }
    }
}

/// Text that declares anything has a `;` or a `{`, and no descriptor begins like a comment.
pub fn is_base64(text: &str) -> bool {
    let text = text.trim();
    !text.starts_with('/') && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+/=-_\r\n".contains(&byte))
}

/// Takes both alphabets, with or without padding.
pub fn from_base64(text: &str) -> Option<Vec<u8>> {
    let alphabet = if text.contains(['-', '_']) { &URL_SAFE } else { &STANDARD };
    let config = GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent);
    GeneralPurpose::new(alphabet, config).decode(text).ok()
}

/// Gives each element of a descriptor the options that belong to its path.
pub fn with_options(descriptor: &[u8], options: impl Fn(&[i32]) -> Option<Vec<u8>>) -> Result<Vec<u8>, String> {
    Rewrite::file(descriptor, &mut Declarations::default(), &mut |path, _, _| Ok(options(path).unwrap_or_default()))
}

fn at_offset(text: &str, offset: usize, why: &str) -> String {
    let before = &text[..offset];
    let column = before.chars().rev().take_while(|letter| *letter != '\n').count() + 1;
    format!("line {}, column {column}: {why}", before.matches('\n').count() + 1)
}

fn syntax_error(text: &str, error: &protox::Error) -> String {
    // Only the error's `Debug` form has its position: "file:line:column: message".
    let (why, debug) = (error.to_string(), format!("{error:?}"));
    let position = debug.strip_suffix(&why).unwrap_or_default().split(':').filter_map(|number| number.parse().ok());
    let [line, column] = position.collect::<Vec<usize>>()[..] else {
        return if why.contains("end of file") { at_offset(text, text.len(), &brief(&why)) } else { brief(&why) };
    };
    let found = text.split('\n').nth(line.saturating_sub(1)).and_then(|line| line.get(column.saturating_sub(1)..));
    let why = match why.as_str() {
        // `protox` says this of a bad import too.
        "invalid group name" if found.is_some_and(|found| found.starts_with(['"', '\''])) => {
            "an import must be a plain relative path that names a reference; nothing is fetched".to_owned()
        }
        "reached maximum recursion limit for nested messages" => too_deep(),
        _ => brief(&why),
    };
    format!("line {line}, column {column}: {why}")
}

fn too_deep() -> String {
    format!("messages nest deeper than {MAX_MESSAGE_NESTING} levels")
}

/// The one option of an element that shapes its type, encoded.
fn shaping_option(kind: &MessageDescriptor, encoded: &[u8]) -> Result<Vec<u8>, String> {
    let mut shaping = Vec::new();
    let names = ["map_entry", "packed", "allow_alias"];
    let Some(field) = names.into_iter().find_map(|name| kind.get_field_by_name(name)) else { return Ok(shaping) };
    let mut reader = Reader(encoded);
    while let Some((number, value)) = reader.field()? {
        if number == field.number() {
            value.put_field(number, &mut shaping);
        } else if number == UNINTERPRETED_OPTION {
            let option = UninterpretedOption::decode(value.bytes).map_err(|error| error.to_string())?;
            if matches!(&option.name[..], [part] if !part.is_extension && part.name_part == field.name()) {
                let is_set = option.identifier_value() == "true";
                Value::number(Wire::Varint, is_set.into()).put_field(field.number(), &mut shaping);
            }
        }
    }
    Ok(shaping)
}

type Replace<'a> = dyn FnMut(&[i32], &MessageDescriptor, Vec<u8>) -> Result<Vec<u8>, String> + 'a;

/// Copies an encoded descriptor with other options and without `SourceCodeInfo`. It works on bytes
/// because `prost_types` drops custom options, and allocates before it can be told to stop.
struct Rewrite<'a> {
    path: Vec<i32>,
    declarations: &'a mut Declarations,
    replace: &'a mut Replace<'a>,
}

impl<'a> Rewrite<'a> {
    fn file(
        descriptor: &[u8],
        declarations: &'a mut Declarations,
        replace: &'a mut Replace<'a>,
    ) -> Result<Vec<u8>, String> {
        let kind = FileDescriptorProto::default().descriptor();
        Rewrite { path: Vec::new(), declarations, replace }.element(&kind, descriptor)
    }

    fn element(&mut self, kind: &MessageDescriptor, encoded: &[u8]) -> Result<Vec<u8>, String> {
        self.declarations.add(1, MEMORY_PER_DECLARATION)?;
        // The deepest message may have a map's entry in it, and that its fields.
        if self.path.len() / 2 > MAX_MESSAGE_NESTING + 2 {
            return Err(too_deep());
        }
        let (mut out, mut options, mut counts) = (Vec::new(), Vec::new(), BTreeMap::new());
        let mut reader = Reader(encoded);
        while let Some((number, value)) = reader.field()? {
            let Some(field) = kind.get_field(number) else { continue };
            match field.kind() {
                Kind::Message(_) if value.wire != Wire::Bytes => return Err(format!("{} is malformed", field.name())),
                Kind::Message(_) if field.name() == "options" => options.extend_from_slice(value.bytes),
                Kind::Message(child) if field.is_list() => {
                    let count = counts.entry(number).or_insert(0);
                    self.path.extend([number as i32, *count]);
                    *count += 1;
                    Value::bytes(&self.element(&child, value.bytes)?).put_field(number, &mut out);
                    self.path.truncate(self.path.len() - 2);
                }
                Kind::Message(_) => {}
                _ => {
                    self.declarations.add(0, MEMORY_PER_VALUE + TEXT_COPIES * value.bytes.len())?;
                    value.put_field(number, &mut out);
                }
            }
        }
        if let Some(field) = kind.get_field_by_name("options")
            && let Kind::Message(kind) = field.kind()
        {
            self.declarations.add(0, 2 * TEXT_COPIES * options.len())?;
            let options = (self.replace)(&self.path, &kind, options)?;
            if !options.is_empty() {
                Value::bytes(&options).put_field(field.number(), &mut out);
            }
        }
        Ok(out)
    }
}
