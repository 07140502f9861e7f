//! `raftsman schemas`: checks and compares files with schemas, by a registry's rules.

use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{Args, Subcommand};
use raftsman_schemas::registry::Level;
use raftsman_schemas::{Format, Import, Incompatibility, InvalidSchema, MAX_SCHEMA_BYTES, Schema};
use raftsman_settings::syntax::encoding::decode;

use crate::failure::Failure;
use crate::output::{complain, say};

/// The exit code if there is no answer. It is also clap's, for wrong arguments.
const NO_ANSWER: u8 = 2;

/// `raftsman schemas`.
#[derive(Debug, Args)]
#[command(after_help = "The exit code is 0 for yes, 1 for no, and 2 if the files allow no answer.")]
pub struct SchemasArguments {
    #[command(subcommand)]
    action: Action,
    /// avro, protobuf or json. Without it, the ending decides: .avsc, .proto or .json.
    #[arg(long, global = true, value_parser = format)]
    format: Option<Format>,
    /// A schema that the files refer to; NAME is the file's path if it is left out. Repeat it, and
    /// name each after those that it needs.
    #[arg(long = "reference", global = true, value_name = "[NAME=]FILE")]
    references: Vec<String>,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Say whether each file is a valid schema.
    Check {
        #[arg(required = true, value_name = "FILE")]
        files: Vec<PathBuf>,
    },
    /// Say whether the last file may follow the versions before it.
    Compare {
        /// BACKWARD, FORWARD or FULL, which look at the version before the last; each also with
        /// _TRANSITIVE, which looks at all.
        #[arg(long, default_value = "BACKWARD", value_parser = level)]
        level: Level,
        /// The versions, oldest first.
        #[arg(required = true, num_args = 2.., value_name = "FILE")]
        files: Vec<PathBuf>,
    },
}

fn format(name: &str) -> Result<Format, &'static str> {
    Format::from_name(name).ok_or("expected avro, protobuf or json")
}

fn level(name: &str) -> Result<Level, String> {
    let expected = || format!("expected one of {}", Level::ALL.map(Level::name).join(", "));
    Level::from_name(&name.trim().replace('-', "_")).ok_or_else(expected)
}

pub fn run(arguments: &SchemasArguments) -> ExitCode {
    let answer = Parser::new(arguments).and_then(|parser| match &arguments.action {
        Action::Check { files } => check(&parser, files),
        Action::Compare { level, files } => compare(&parser, *level, files),
    });
    match answer {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(failure) => {
            complain!("{failure}");
            ExitCode::from(NO_ANSWER)
        }
    }
}

fn check(parser: &Parser, files: &[PathBuf]) -> Result<bool, Failure> {
    let mut are_valid = true;
    for path in files {
        match parser.parse(path)? {
            Ok(_) => say!("{} is valid.", path.display()),
            Err(why) => {
                are_valid = false;
                say!("{why}");
            }
        }
    }
    Ok(are_valid)
}

fn compare(parser: &Parser, level: Level, files: &[PathBuf]) -> Result<bool, Failure> {
    let schemas = files.iter().map(|path| parser.parse(path)?.map_err(Failure::Said));
    let schemas = schemas.collect::<Result<Vec<Schema>, Failure>>()?;
    let last = files.len() - 1;
    let violations = level.check(&schemas[last], &Vec::from_iter((0..).zip(&schemas[..last])));
    let verdict = if violations.is_empty() { "is compatible." } else { "is not compatible:" };
    say!("At level {}, {} {verdict}", level.name(), files[last].display());
    for versions in violations.chunk_by(|a, b| (a.version, a.new_is_reader) == (b.version, b.new_is_reader)) {
        let (new, old) = (files[last].display(), files[versions[0].version as usize].display());
        let (reader, writer) = if versions[0].new_is_reader { (new, old) } else { (old, new) };
        say!("  The reader {reader} cannot read all that the writer {writer} writes:");
        for Incompatibility { rule, path, explanation } in versions.iter().map(|violation| &violation.problem) {
            say!("    {path}{}{explanation} ({rule})", if path.is_empty() { "" } else { ": " });
        }
    }
    Ok(violations.is_empty())
}

struct Parser {
    format: Option<Format>,
    /// Names and texts.
    references: Vec<(String, String)>,
}

impl Parser {
    fn new(arguments: &SchemasArguments) -> Result<Parser, Failure> {
        let mut references: Vec<(String, String)> = Vec::new();
        for reference in &arguments.references {
            let unnamed = (reference.trim_start_matches("./"), reference.as_str());
            let (name, path) = reference.rsplit_once('=').unwrap_or(unnamed);
            let text = read(Path::new(path))?;
            if references.iter().any(|earlier| earlier.0 == name && earlier.1 != text) {
                return Err(Failure::Usage(format!("two references are named {name}, but all files get the same")));
            }
            references.push((name.to_owned(), text));
        }
        Ok(Parser { format: arguments.format, references })
    }

    /// The inner error says why the file is no valid schema.
    fn parse(&self, path: &Path) -> Result<Result<Schema, String>, Failure> {
        let (text, shown) = (read(path)?, path.display());
        let format = self.format.or_else(|| format_of(path)).ok_or_else(|| {
            Failure::Usage(format!("the ending of {shown} names no format: add --format avro, protobuf or json"))
        })?;
        // A file that is a reference too would declare its messages twice.
        let imports = self.references.iter().take_while(|other| format != Format::Protobuf || other.1 != text);
        let imports = Vec::from_iter(imports.map(|(name, text)| Import { name, text }));
        Ok(Schema::parse(format, &text, &imports).map_err(|InvalidSchema(why)| {
            let is_avro = self.format.is_none() && Schema::parse(Format::Avro, &text, &imports).is_ok();
            format!("{shown} is not valid: {why}{}", if is_avro { ". For Avro, add --format avro" } else { "" })
        }))
    }
}

fn format_of(path: &Path) -> Option<Format> {
    match path.extension()?.to_str()?.to_ascii_lowercase().as_str() {
        "avsc" => Some(Format::Avro),
        "proto" => Some(Format::Protobuf),
        "json" => Some(Format::Json),
        _ => None,
    }
}

fn read(path: &Path) -> Result<String, Failure> {
    let shown = path.display();
    // UTF-16 takes twice the room.
    let limit = 2 * MAX_SCHEMA_BYTES;
    let mut bytes = Vec::new();
    File::open(path)
        .and_then(|file| file.take(limit as u64 + 1).read_to_end(&mut bytes))
        .map_err(Failure::system(format!("cannot read {shown}")))?;
    if bytes.len() > limit {
        return Err(Failure::Usage(format!("{shown} is too large: a schema has at most {MAX_SCHEMA_BYTES} bytes")));
    }
    decode(&bytes).ok_or_else(|| Failure::Usage(format!("{shown} is not a text file; save it as UTF-8")))
}
