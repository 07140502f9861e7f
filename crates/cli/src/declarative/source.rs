//! Finds, parses and merges the files that `apply` is given.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Read, stdin};
use std::path::{Path, PathBuf};

use raftsman_cli_support::dialog::printable;
use raftsman_cli_support::failure::Failure;
use raftsman_settings::syntax::encoding::decode;
use raftsman_types::listed;

use super::parse::parse;
use super::spec::{Lines, Problem, Spec, Subject};

pub const UNCHANGED: &str = "Nothing was changed.";
const STANDARD_INPUT: &str = "-";
const EXTENSIONS: [&str; 3] = ["yaml", "yml", "json"];
const MAX_FILE_BYTES: u64 = 64 << 20;
const MAX_SHOWN_ERRORS: usize = 20;

/// A message, with the file and line that it is about.
type Located = (Option<(String, usize)>, String);

/// What all files declare together.
#[derive(Default)]
pub struct Source {
    pub name: String,
    pub spec: Spec,
    files: Vec<(String, Lines)>,
}

impl Source {
    pub fn read(paths: &[PathBuf]) -> Result<Source, Failure> {
        let mut source = Source { name: listed(paths.iter().map(|path| name_of(path)), 3), ..Source::default() };
        let mut errors = Vec::new();
        for path in find_files(paths)? {
            let name = name_of(&path);
            match parse(&read_text(&path)?) {
                Ok((spec, lines)) => {
                    source.spec.merge(spec);
                    source.files.push((name, lines));
                }
                Err(mistakes) => {
                    errors.extend(mistakes.into_iter().map(|it| (Some((name.clone(), it.line)), it.message)))
                }
            }
        }
        errors.extend(source.duplicates());
        reject(errors).map(|()| source)
    }

    /// Files may repeat an ACL, because that is not ambiguous.
    fn duplicates(&self) -> Vec<Located> {
        let mut declared = BTreeMap::new();
        let mut errors = Vec::new();
        for (file, lines) in &self.files {
            for (subject, line) in lines.entries.iter().filter(|(subject, _)| !matches!(subject, Subject::Acl(_))) {
                if let Some(other) = declared.insert(subject, format!("{file}:{line}")) {
                    errors.push((Some((file.clone(), *line)), format!("{subject} is already declared in {other}")));
                }
            }
        }
        errors
    }

    /// Rejects files with which `--prune` would probably remove more or less than is meant.
    pub fn check_for_pruning(&self) -> Result<(), Failure> {
        if !self.spec.has_entries() {
            let name = &self.name;
            return Err(Failure::Usage(format!(
                "{name} has no entries, so --prune would remove everything. {UNCHANGED}"
            )));
        }
        let mut errors = Vec::new();
        if let [(file, Lines { partial: Some(line), .. })] = &self.files[..] {
            let message = "this is a filtered export, so --prune would remove what other teams have. Omit --prune, \
                           or apply all files together. If the file describes the whole cluster, remove this line";
            errors.push((Some((file.clone(), *line)), message.to_owned()));
        }
        for (file, lines) in &self.files {
            for (name, line) in &lines.blank_sections {
                let message =
                    format!("{name} has no list. Write `{name}: []` to prune all, or remove the key to keep all");
                errors.push((Some((file.clone(), *line)), message));
            }
        }
        reject(errors)
    }

    pub fn describe(&self, problems: &[Problem]) -> String {
        let place =
            |problem| self.files.iter().find_map(|(file, lines)| lines.of(problem).map(|line| (file.clone(), line)));
        format_errors(problems.iter().map(|problem| (place(problem), problem.to_string())).collect())
    }
}

fn name_of(path: &Path) -> String {
    if path == Path::new(STANDARD_INPUT) { "standard input".to_owned() } else { path.display().to_string() }
}

/// A file that is named twice is read once.
fn find_files(paths: &[PathBuf]) -> Result<Vec<PathBuf>, Failure> {
    let mut files = Vec::new();
    for path in paths {
        if path == Path::new(STANDARD_INPUT) || !path.is_dir() {
            files.push(path.clone());
            continue;
        }
        let found = files_below(path, &mut BTreeSet::new())?;
        if found.is_empty() {
            return Err(Failure::Usage(format!("{} has no .yaml, .yml or .json file. {UNCHANGED}", path.display())));
        }
        files.extend(found);
    }
    let mut seen = BTreeSet::new();
    // A pipe has no canonical path.
    files.retain(|path| seen.insert(path.canonicalize().unwrap_or_else(|_| path.clone())));
    Ok(files)
}

/// Skips hidden entries, such as `.github` and the `..data` of a mounted ConfigMap. `visited` ends cycles of links.
fn files_below(directory: &Path, visited: &mut BTreeSet<PathBuf>) -> Result<Vec<PathBuf>, Failure> {
    let unreadable = || Failure::system(format!("cannot read {}", directory.display()));
    let mut files = Vec::new();
    if !visited.insert(directory.canonicalize().map_err(unreadable())?) {
        return Ok(files);
    }
    let entries = fs::read_dir(directory).and_then(|entries| entries.collect::<io::Result<Vec<_>>>());
    let mut names = Vec::from_iter(entries.map_err(unreadable())?.iter().map(fs::DirEntry::file_name));
    names.retain(|name| !name.as_encoded_bytes().starts_with(b"."));
    names.sort();
    for path in names.iter().map(|name| directory.join(name)) {
        // A dangling link may stand for a team's directory, whose entries `--prune` would then remove.
        if path.metadata().map_err(Failure::system(format!("cannot read {}", path.display())))?.is_dir() {
            files.extend(files_below(&path, visited)?);
        } else if path.extension().is_some_and(|it| EXTENSIONS.iter().any(|known| it.eq_ignore_ascii_case(known))) {
            files.push(path);
        }
    }
    Ok(files)
}

fn read_text(path: &Path) -> Result<String, Failure> {
    let name = name_of(path);
    let mut bytes = Vec::new();
    let read = match path == Path::new(STANDARD_INPUT) {
        true => stdin().take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes),
        false => File::open(path).and_then(|file| file.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes)),
    };
    if read.map_err(Failure::system(format!("cannot read {name}")))? as u64 > MAX_FILE_BYTES {
        return Err(Failure::Usage(format!("{name} is larger than {} MiB; split it", MAX_FILE_BYTES >> 20)));
    }
    decode(&bytes).ok_or_else(|| Failure::Usage(format!("{name} is not text in UTF-8; save it as UTF-8")))
}

fn reject(errors: Vec<Located>) -> Result<(), Failure> {
    if errors.is_empty() { Ok(()) } else { Err(Failure::Usage(format!("{}\n{UNCHANGED}", format_errors(errors)))) }
}

/// Formats errors as `FILE:LINE: MESSAGE`.
fn format_errors(mut errors: Vec<Located>) -> String {
    errors.sort();
    errors.dedup();
    let shown = errors.iter().take(MAX_SHOWN_ERRORS).map(|(place, message)| match place {
        Some((file, line)) => printable(&format!("{file}:{line}: {message}")),
        None => printable(message),
    });
    let more = (errors.len() > MAX_SHOWN_ERRORS).then(|| format!("and {} more", errors.len() - MAX_SHOWN_ERRORS));
    Vec::from_iter(shown.chain(more)).join("\n")
}
