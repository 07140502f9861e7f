/// The largest edit distance of similar names.
const MAX_DISTANCE: usize = 2;

/// The most similar of `names`, if it is similar enough. Short names are never similar, because any
/// two of them have a small edit distance.
pub fn similar<'a>(name: &str, names: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    // Comparing lengths first bounds the cost of a very long name.
    let candidates = names.filter(|known| known.len().abs_diff(name.len()) <= MAX_DISTANCE);
    let near = candidates.map(|known| (strsim::levenshtein(name, known), known)).min()?;
    (near.0 <= MAX_DISTANCE && name.len() > 5).then_some(near.1)
}

#[cfg(test)]
mod tests {
    use crate::ConfigKey;

    #[test]
    fn only_similar_names_are_suggested() {
        for (name, expected) in [
            ("num.partition", Some("num.partitions")),
            ("log.dri", Some("log.dir")),
            ("zookeeper.connect", None),
            ("lig.segmnt.bytes", Some("log.segment.bytes")),
            ("xog.xegment.xytes", None),
            ("a", None),
        ] {
            assert_eq!(ConfigKey::similar_to(name), expected, "{name}");
        }
    }
}
