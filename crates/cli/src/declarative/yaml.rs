//! A YAML tree with line numbers. Scalars stay text, so `no` and `1e3` are what was written.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use saphyr_parser::{Event, Parser, ScalarStyle, ScanError, StrInput, Tag};

const MAX_DEPTH: usize = 32;
/// The maximum number of nodes and bytes of text that the aliases of a file expand to.
const MAX_ALIASED_SIZE: usize = 20_000_000;
const MERGE_KEY: &str = "<<";

/// A mistake in a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mistake {
    pub line: usize,
    pub message: String,
}

#[derive(Debug, Clone)]
pub struct Node {
    pub line: usize,
    pub value: Value,
    /// The nodes and bytes of text in the tree, with aliases expanded.
    size: usize,
    depth: usize,
}

#[derive(Debug, Clone)]
pub enum Value {
    Null,
    Text(Rc<str>),
    List(Rc<[Node]>),
    /// The keys are distinct.
    Map(Rc<[Member]>),
}

#[derive(Debug, Clone)]
pub struct Member {
    pub key: Rc<str>,
    pub line: usize,
    pub node: Node,
}

pub fn mistake<T>(line: usize, message: impl Into<String>) -> Result<T, Mistake> {
    Err(Mistake { line, message: message.into() })
}

/// Parses all documents of a file, and resolves aliases and merge keys.
pub fn load(text: &str) -> Result<Vec<Node>, Mistake> {
    let mut loader = Loader { text, parser: Parser::new_from_str(text), anchors: BTreeMap::new(), aliased_size: 0 };
    let mut documents = Vec::new();
    loop {
        match loader.next_event()? {
            (Event::StreamEnd, _) => return Ok(documents),
            (Event::StreamStart | Event::DocumentStart(_) | Event::DocumentEnd, _) => {}
            (event, line) => documents.push(loader.node(event, line, 0)?),
        }
    }
}

struct Loader<'a> {
    text: &'a str,
    parser: Parser<'a, StrInput<'a>>,
    anchors: BTreeMap<usize, Node>,
    aliased_size: usize,
}

impl<'a> Loader<'a> {
    fn next_event(&mut self) -> Result<(Event<'a>, usize), Mistake> {
        match self.parser.next_event() {
            None => Ok((Event::StreamEnd, 0)),
            Some(Ok((event, span))) => Ok((event, span.start.line())),
            Some(Err(error)) => Err(explain(&error, self.text)),
        }
    }

    fn node(&mut self, event: Event<'a>, line: usize, level: usize) -> Result<Node, Mistake> {
        let too_deep = || mistake(line, format!("more than {MAX_DEPTH} levels are nested"));
        if level > MAX_DEPTH {
            return too_deep();
        }
        let (value, anchor) = match event {
            Event::Alias(anchor) => return self.alias(anchor, line),
            Event::Scalar(text, style, anchor, tag) => {
                check_tag(tag.as_deref(), line)?;
                if style == ScalarStyle::Plain && text.starts_with(['\u{201c}', '\u{201e}', '\u{2018}']) {
                    return mistake(line, "write straight quotation marks (\") instead of curly ones");
                }
                let is_null = style == ScalarStyle::Plain
                    && tag.is_none_or(|tag| tag.suffix == "null")
                    && matches!(&*text, "" | "~" | "null" | "Null" | "NULL");
                (if is_null { Value::Null } else { Value::Text(Rc::from(&*text)) }, anchor)
            }
            Event::SequenceStart(anchor, tag) => {
                check_tag(tag.as_deref(), line)?;
                (Value::List(self.children(level)?.into()), anchor)
            }
            Event::MappingStart(anchor, tag) => {
                check_tag(tag.as_deref(), line)?;
                (Value::Map(members(&self.children(level)?)?.into()), anchor)
            }
            _ => return mistake(line, "invalid YAML: a value is missing"),
        };
        let node = measured(line, value);
        if node.depth > MAX_DEPTH {
            return too_deep();
        }
        if anchor != 0 {
            self.anchors.insert(anchor, node.clone());
        }
        Ok(node)
    }

    fn alias(&mut self, anchor: usize, line: usize) -> Result<Node, Mistake> {
        let Some(node) = self.anchors.get(&anchor) else { return mistake(line, "an alias is within its own anchor") };
        self.aliased_size += node.size;
        if self.aliased_size > MAX_ALIASED_SIZE {
            return mistake(line, "the aliases expand to too much text");
        }
        Ok(Node { line, ..node.clone() })
    }

    /// The items of a list, or the keys and values of a map in turn.
    fn children(&mut self, level: usize) -> Result<Vec<Node>, Mistake> {
        let mut children = Vec::new();
        loop {
            match self.next_event()? {
                (Event::SequenceEnd | Event::MappingEnd, _) => return Ok(children),
                (event, line) => children.push(self.node(event, line, level + 1)?),
            }
        }
    }
}

fn explain(error: &ScanError, text: &str) -> Mistake {
    let line = error.marker().line();
    let mut lines = (1..).zip(text.lines()).skip(line.saturating_sub(1)).peekable();
    let tip = match lines.peek().map_or("", |(_, source)| *source) {
        source if source.contains('\u{a0}') => "; replace the non-breaking spaces",
        source if source.contains(" *") || source.contains("[*") => "; write a wildcard in quotes, as \"*\"",
        _ => "",
    };
    // The parser reports a tab in the indentation at the position of the preceding value.
    match lines.find(|(_, source)| source.trim_start_matches(' ').starts_with('\t')) {
        Some((line, _)) if error.info().contains("tab") => {
            Mistake { line, message: "invalid YAML: indent with spaces instead of tabs".to_owned() }
        }
        _ => Mistake { line, message: format!("invalid YAML: {}{tip}", error.info()) },
    }
}

/// Rejects tags such as `!include`, which only other programs resolve.
fn check_tag(tag: Option<&Tag>, line: usize) -> Result<(), Mistake> {
    let is_plain = |tag: &&Tag| {
        tag.is_yaml_core_schema() && ["str", "int", "float", "bool", "null", "seq", "map"].contains(&&*tag.suffix)
    };
    match tag.filter(|tag| !is_plain(tag)) {
        Some(tag) => mistake(line, format!("the tag !{} is not supported", tag.suffix)),
        None => Ok(()),
    }
}

fn measured(line: usize, value: Value) -> Node {
    let add = |(size, depth): (usize, usize), child: &Node| (size + child.size, depth.max(child.depth + 1));
    let (size, depth) = match &value {
        Value::Null => (1, 0),
        Value::Text(text) => (1 + text.len(), 0),
        Value::List(items) => items.iter().fold((1, 0), add),
        Value::Map(members) => {
            let key_bytes: usize = members.iter().map(|member| member.key.len()).sum();
            members.iter().map(|member| &member.node).fold((1 + key_bytes, 0), add)
        }
    };
    Node { line, value, size, depth }
}

/// Pairs keys and values. A map's own keys take precedence over merged ones, and earlier merged maps over later ones.
fn members(children: &[Node]) -> Result<Vec<Member>, Mistake> {
    let mut members = Vec::new();
    let mut merged = Vec::new();
    let mut keys = BTreeSet::new();
    for [key, node] in children.as_chunks::<2>().0 {
        let line = key.line;
        let Value::Text(key) = &key.value else { return mistake(line, "a key must be text") };
        if !keys.insert(key.clone()) {
            return mistake(line, format!("duplicate key {key}"));
        }
        match &node.value {
            _ if &**key != MERGE_KEY => members.push(Member { key: key.clone(), line, node: node.clone() }),
            Value::List(maps) => merged.extend(maps.iter()),
            _ => merged.push(node),
        }
    }
    for node in merged {
        let Value::Map(map) = &node.value else { return mistake(node.line, "only maps can be merged with <<") };
        members.extend(map.iter().filter(|member| keys.insert(member.key.clone())).cloned());
    }
    Ok(members)
}

/// Writes text so that parsers of YAML 1.1 and 1.2 both read it as this text.
pub fn quoted(text: &str) -> String {
    let words = ["y", "n", "yes", "no", "on", "off", "true", "false", "null"];
    let is_plain = text.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_')
        && text.chars().all(|character| character.is_ascii_alphanumeric() || "_-.:,/@=".contains(character))
        && !text.ends_with(':')
        && !words.iter().any(|word| word.eq_ignore_ascii_case(text));
    if is_plain {
        return text.to_owned();
    }
    let escaped = text.chars().map(|character| match character {
        '"' | '\\' => format!("\\{character}"),
        '\0'..='\u{1f}' | '\u{7f}'..='\u{a0}' | '\u{2028}' | '\u{2029}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}' => {
            format!("\\u{:04x}", u32::from(character))
        }
        _ => character.to_string(),
    });
    format!("\"{}\"", String::from_iter(escaped))
}
