/// The largest edit distance of similar names.
const MAX_DISTANCE: usize = 2;

/// The most similar of `names`, if it is similar enough. Short names are never similar, because any
/// two of them have a small edit distance.
pub fn similar<'a>(name: &str, names: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let near = names.map(|known| (edit_distance(name, known), known)).min()?;
    (near.0 <= MAX_DISTANCE && name.len() > 5).then_some(near.1)
}

/// The edit distance of two names, or `usize::MAX` if it is larger than [`MAX_DISTANCE`].
fn edit_distance(a: &str, b: &str) -> usize {
    if a.len().abs_diff(b.len()) > MAX_DISTANCE {
        return usize::MAX;
    }
    let mut row: Vec<usize> = (0..=b.len()).collect();
    for (i, left) in a.bytes().enumerate() {
        let mut diagonal = row[0];
        row[0] = i + 1;
        for (j, right) in b.bytes().enumerate() {
            let above = row[j + 1];
            row[j + 1] = (diagonal + usize::from(left != right)).min(above + 1).min(row[j] + 1);
            diagonal = above;
        }
        // The least distance never falls from one row to the next, so most names are ruled out
        // early.
        if row.iter().all(|distance| *distance > MAX_DISTANCE) {
            return usize::MAX;
        }
    }
    row[b.len()]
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
