/// Returns the partition of a coordinator's topic that stores the group id or transactional id `name`. The result is
/// the absolute value of Java's `String.hashCode`, modulo the partition count. The formula must never change, or
/// existing records would not be found.
pub fn partition_for(name: &str, partition_count: i32) -> i32 {
    let hash = name.encode_utf16().fold(0_i32, |hash, unit| hash.wrapping_mul(31).wrapping_add(i32::from(unit)));
    // The absolute value of `i32::MIN` overflows. Kafka uses 0 for that hash.
    hash.checked_abs().unwrap_or(0) % partition_count.max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn follows_javas_string_hash() {
        // Java's `String.hashCode` is 0 for "", 97 for "a", -1008770331 for "orders", and `i32::MIN` for
        // "polygenelubricants".
        assert_eq!(partition_for("", 50), 0);
        assert_eq!(partition_for("a", 50), 47);
        assert_eq!(partition_for("orders", i32::MAX), 1_008_770_331);
        assert_eq!(partition_for("polygenelubricants", 50), 0);
        // A character outside the Basic Multilingual Plane is hashed as two UTF-16 code units.
        assert_eq!(partition_for("\u{1f680}", i32::MAX), 0xd83d * 31 + 0xde80);
        assert_eq!(partition_for("anything", 0), 0);
    }
}
