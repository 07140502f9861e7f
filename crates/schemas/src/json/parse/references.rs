//! `$id`, anchors and references. A URI is only a name: it leads to a part of the schema, of an
//! import or of a draft's metaschema, or nowhere.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use percent_encoding::percent_decode_str;
use referencing::meta;

use super::{Draft, Parser};
use crate::format::MAX_SCHEMA_DEPTH;
use crate::json::clip;
use crate::json::model::Id;
use crate::ordered::Json;

const MAX_URI_BYTES: usize = 2048;

/// A document, or a subschema with an `$id`.
pub(super) struct Resource<'a> {
    pub draft: Draft,
    root: &'a Json,
    uri: String,
    /// The resource that is the whole document.
    document: usize,
    anchors: BTreeMap<&'a str, Id>,
    /// `$recursiveAnchor` has the name "".
    pub dynamic_anchors: BTreeMap<&'a str, Id>,
}

pub(super) struct Reference<'a> {
    pub from: Id,
    pub resource: usize,
    pub text: &'a str,
    pub dynamic: bool,
}

impl<'a> Parser<'a> {
    /// A name counts as it is written, and relative to the schema's `$id`.
    pub(super) fn name_next_resource(&mut self, name: &str) -> Result<(), String> {
        let name = name.trim_end_matches('#');
        for uri in [join("", name)?, join(&self.resources[0].uri, name)?] {
            self.count_copy(uri.len())?;
            self.imports.insert(uri, self.resources.len());
        }
        Ok(())
    }

    pub(super) fn read_document(&mut self, name: &str, root: &'a Json) -> Result<Id, String> {
        self.location = vec![format!("{}#", clip(name))];
        let draft = Draft::declared_in(root).unwrap_or(Draft::Unnamed);
        let uri = join(&join("", name)?, split(id_of(root, draft)).0)?;
        let resource = self.add_resource(root, uri, draft, self.resources.len())?;
        let id = self.read_schema(root, resource)?;
        self.location.clear();
        Ok(id)
    }

    fn add_resource(&mut self, root: &'a Json, uri: String, draft: Draft, document: usize) -> Result<usize, String> {
        self.count_copy(uri.len())?;
        let index = self.resources.len();
        self.ids.entry(uri.clone()).or_default().entry(document).or_insert(index);
        let (anchors, dynamic_anchors) = Default::default();
        self.resources.push(Resource { draft, root, uri, document, anchors, dynamic_anchors });
        Ok(index)
    }

    /// Registers the names of a subschema, and returns the resource that it belongs to.
    pub(super) fn identify(&mut self, schema: &'a Json, id: Id, mut resource: usize) -> Result<usize, String> {
        let outer = &self.resources[resource];
        let ignored = outer.draft <= Draft::V7 && schema.get("$ref").is_some();
        let (uri, fragment) = split(if ignored { "" } else { id_of(schema, outer.draft) });
        if !uri.is_empty() && !std::ptr::eq(schema, outer.root) {
            let draft = Draft::declared_in(schema).unwrap_or(outer.draft);
            resource = self.add_resource(schema, join(&outer.uri, uri)?, draft, outer.document)?;
        }
        let own = &mut self.resources[resource];
        let recursive = std::ptr::eq(schema, own.root) && schema.get("$recursiveAnchor") == Some(&Json::Bool(true));
        let dynamic = schema.get("$dynamicAnchor").and_then(Json::as_str).or(recursive.then_some(""));
        let plain = schema.get("$anchor").and_then(Json::as_str);
        for name in [Some(fragment).filter(|name| !name.is_empty()), plain, dynamic].into_iter().flatten() {
            own.anchors.entry(name).or_insert(id);
        }
        if let Some(name) = dynamic.filter(|name| !own.dynamic_anchors.contains_key(name)) {
            own.dynamic_anchors.insert(name, id);
            *self.dynamic_anchors.entry(name).or_default() += 1;
        }
        Ok(resource)
    }

    pub(super) fn resolve(&mut self, reference: &Reference<'a>) -> Result<(), String> {
        let (uri, fragment) = split(reference.text);
        let text = clip(reference.text);
        if self.find_resource(reference.resource, uri)?.is_none() {
            self.import_metaschema(join(&self.resources[reference.resource].uri, uri)?)?;
        }
        let mut resource = self.find_resource(reference.resource, uri)?.ok_or_else(|| {
            format!("the schema refers to {text}, which is not among its references; no URL or file is ever fetched")
        })?;
        let fragment = percent_decode_str(fragment).decode_utf8_lossy().into_owned();
        let anchor = self.resources[resource].dynamic_anchors.get_key_value(fragment.as_str());
        if let Some((&name, _)) = anchor.filter(|_| reference.dynamic) {
            // The outermost anchor wins, and all evaluation starts in the first resource.
            if self.resources[0].dynamic_anchors.contains_key(name) {
                resource = 0;
            } else {
                let index = self.graph[reference.from].refs.len();
                self.dynamic_references.entry(reference.from).or_default().push((index, name));
            }
        }
        let missing = || format!("the schema refers to {text}, which does not exist");
        let target = if fragment.is_empty() || fragment.starts_with('/') {
            let schema = self.follow(self.resources[resource].root, &fragment).ok_or_else(missing)?;
            self.read_at(&text, schema, resource)?
        } else {
            *self.resources[resource].anchors.get(fragment.as_str()).ok_or_else(missing)?
        };
        self.graph[reference.from].refs.push(target);
        self.reference_texts.insert(reference.from, reference.text);
        Ok(())
    }

    fn import_metaschema(&mut self, uri: String) -> Result<(), String> {
        if let Some(document) = metaschema(&uri) {
            // Another spelling of the URI may have imported it.
            let known = self.resources.iter().position(|resource| std::ptr::eq(resource.root, document));
            self.imports.insert(uri.clone(), known.unwrap_or(self.resources.len()));
            if known.is_none() {
                self.read_document(&uri, document)?;
            }
        }
        Ok(())
    }

    fn find_resource(&self, from: usize, uri: &str) -> Result<Option<usize>, String> {
        if uri.is_empty() {
            return Ok(Some(from));
        }
        let from = &self.resources[from];
        let (absolute, as_written) = (join(&from.uri, uri)?, join("", uri)?);
        let by_id = self.ids.get(&absolute);
        let found = by_id
            .and_then(|documents| documents.get(&from.document))
            .or_else(|| self.imports.get(&absolute))
            .or_else(|| self.imports.get(&as_written))
            .or_else(|| by_id?.values().next());
        Ok(found.copied())
    }

    fn follow(&mut self, root: &'a Json, pointer: &str) -> Option<&'a Json> {
        pointer.split('/').skip(1).try_fold(root, |value, token| match value {
            Json::Object(members) => {
                let index = || members.iter().map(|(key, member)| (key.as_str(), member)).collect::<BTreeMap<_, _>>();
                let keys = self.keys.entry(value).or_insert_with(index);
                keys.get(token.replace("~1", "/").replace("~0", "~").as_str()).copied()
            }
            Json::Array(items) => items.get(token.parse::<usize>().ok()?),
            _ => None,
        })
    }
}

/// Schemas in use name the metaschemas with both `http` and `https`.
fn metaschema(uri: &str) -> Option<&'static Json> {
    static DOCUMENTS: LazyLock<Vec<Json>> = LazyLock::new(|| {
        let all = [
            &meta::DRAFT4,
            &meta::DRAFT6,
            &meta::DRAFT7,
            &meta::DRAFT201909,
            &meta::DRAFT201909_APPLICATOR,
            &meta::DRAFT201909_CONTENT,
            &meta::DRAFT201909_CORE,
            &meta::DRAFT201909_FORMAT,
            &meta::DRAFT201909_META_DATA,
            &meta::DRAFT201909_VALIDATION,
            &meta::DRAFT202012,
            &meta::DRAFT202012_APPLICATOR,
            &meta::DRAFT202012_CONTENT,
            &meta::DRAFT202012_CORE,
            &meta::DRAFT202012_FORMAT_ANNOTATION,
            &meta::DRAFT202012_FORMAT_ASSERTION,
            &meta::DRAFT202012_META_DATA,
            &meta::DRAFT202012_UNEVALUATED,
            &meta::DRAFT202012_VALIDATION,
        ];
        all.map(|it| Json::parse(&it.to_string(), MAX_SCHEMA_DEPTH).expect("printed JSON is valid")).into()
    });
    let name =
        uri.strip_prefix("https").or(uri.strip_prefix("http")).filter(|it| it.starts_with("://json-schema.org/"))?;
    DOCUMENTS.iter().find(|it| [Draft::V4, Draft::V6].iter().any(|draft| split(id_of(it, *draft)).0.ends_with(name)))
}

fn id_of(schema: &Json, draft: Draft) -> &str {
    schema.get(if draft == Draft::V4 { "id" } else { "$id" }).and_then(Json::as_str).unwrap_or_default()
}

/// The parts before and after `#`.
fn split(uri: &str) -> (&str, &str) {
    uri.split_once('#').unwrap_or((uri, ""))
}

/// The scheme with the host, and the path. The first is empty in a relative URI.
fn split_origin(uri: &str) -> (&str, &str) {
    let Some(colon) = uri.find([':', '/']).filter(|at| uri[*at..].starts_with(':')) else { return ("", uri) };
    match uri[colon..].strip_prefix("://") {
        Some(rest) => uri.split_at(rest.find('/').map_or(uri.len(), |host| colon + 3 + host)),
        None => uri.split_at(colon + 1),
    }
}

/// Resolves a URI as in RFC 3986, section 5.2, but `base` may be relative too.
fn join(base: &str, uri: &str) -> Result<String, String> {
    if base.len() + uri.len() > MAX_URI_BYTES {
        return Err(format!("the name {} is longer than {MAX_URI_BYTES} bytes", clip(&format!("{base}{uri}"))));
    }
    let (origin, base_path) = split_origin(base);
    let whole = match base_path.rfind('/') {
        _ if uri.is_empty() => return Ok(base.to_owned()),
        _ if !split_origin(uri).0.is_empty() => uri.to_owned(),
        _ if uri.starts_with("//") => format!("{}{uri}", origin.split("//").next().unwrap_or_default()),
        _ if uri.starts_with('/') => format!("{origin}{uri}"),
        Some(slash) => format!("{origin}{}{uri}", &base_path[..=slash]),
        None if origin.contains("//") => format!("{origin}/{uri}"),
        None => format!("{origin}{uri}"),
    };
    let (origin, path) = split_origin(&whole);
    let mut segments = Vec::new();
    for segment in path.split('/') {
        match (segment, segments.last()) {
            (".", _) | ("..", Some(&"")) => {}
            ("..", Some(last)) if *last != ".." => drop(segments.pop()),
            _ => segments.push(segment),
        }
    }
    Ok(format!("{origin}{}", segments.join("/")))
}
