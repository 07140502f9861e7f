//! Generates the functions that visit the error codes of responses.

use super::definition::name;
use super::schema::{Field, File, Kind, Primitive, Struct, Type};

const ERROR_CODE: &str = "error_code";

/// Generates the function that visits the error codes of a struct and its nested structs. Returns
/// nothing if there are none, or if no response contains the struct.
pub fn function(s: &Struct, file: &File) -> String {
    let mut responses = file.messages.iter().filter(|message| message.kind == Kind::Response);
    if !responses.any(|response| contains(file, &response.name, &s.name)) {
        return String::new();
    }
    match s.fields.iter().filter_map(|field| visit(field, file)).collect::<String>() {
        none if none.is_empty() => none,
        visits => format!("\nfn visit_errors(&self, visit: &mut dyn FnMut(i16)) {{\n{visits}}}\n"),
    }
}

/// Whether `outer` is `inner` or contains it.
fn contains(file: &File, outer: &str, inner: &str) -> bool {
    outer == inner || parts(file, outer).any(|part| contains(file, part, inner))
}

fn parts<'a>(file: &'a File, name: &str) -> impl Iterator<Item = &'a str> {
    file.find(name).into_iter().flat_map(|s| &s.fields).filter_map(|field| field.ty.struct_name())
}

fn has_errors(file: &File, name: &str) -> bool {
    file.find(name).is_some_and(|s| s.fields.iter().any(is_error)) || parts(file, name).any(|p| has_errors(file, p))
}

fn is_error(field: &Field) -> bool {
    field.name == ERROR_CODE && field.ty == Type::Primitive(Primitive::Int16)
}

fn visit(field: &Field, file: &File) -> Option<String> {
    let place = format!("self.{}", name(field));
    if is_error(field) {
        return Some(format!("visit({place});\n"));
    }
    field.ty.struct_name().filter(|name| has_errors(file, name))?;
    Some(match (&field.ty, field.null.is_some()) {
        (Type::Array(_), false) => format!("for part in &{place} {{ part.visit_errors(visit); }}\n"),
        (Type::Array(_), true) => format!("for part in {place}.iter().flatten() {{ part.visit_errors(visit); }}\n"),
        (_, false) => format!("{place}.visit_errors(visit);\n"),
        (_, true) => format!("if let Some(part) = &{place} {{ part.visit_errors(visit); }}\n"),
    })
}
