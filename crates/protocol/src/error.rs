/// Why bytes are not a valid message. Positions count from the start of the frame.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The frame ends inside a field.
    #[error("the message ends too early: {needed} bytes expected at byte {at}, {left} left")]
    Truncated {
        needed: usize,
        left: usize,
        /// Where the field starts.
        at: usize,
    },
    /// A length that is larger than the rest of the frame, or than the protocol allows.
    #[error("a {what} of length {length} at byte {at} does not fit: {left} bytes left")]
    BadLength {
        /// What the length belongs to.
        what: &'static str,
        length: u32,
        left: usize,
        /// Where the content would start.
        at: usize,
    },
    #[error("a {what} at byte {at} is null, which this version does not allow")]
    Null {
        what: &'static str,
        /// The position after the null marker.
        at: usize,
    },
    #[error("the string at byte {at} is not UTF-8")]
    NotUtf8 {
        /// Where the string starts.
        at: usize,
    },
    /// A variable-length integer with too many bytes.
    #[error("the variable-length integer before byte {at} is too long")]
    BadVarint {
        /// The position after the last byte read.
        at: usize,
    },
    /// More tagged fields than [`MAX_TAGGED_FIELDS`](crate::MAX_TAGGED_FIELDS).
    #[error("{count} tagged fields before byte {at} are more than any message has")]
    TooManyTaggedFields {
        count: u32,
        /// The position after the count.
        at: usize,
    },
    /// A tagged field whose declared size is not the size of its content.
    #[error("tagged field {tag} declares an end at byte {end}, but its content ends at byte {at}")]
    BadTaggedField {
        tag: u32,
        /// The end according to the declared size.
        end: usize,
        /// The actual end of the content.
        at: usize,
    },
    /// The array elements would take many times the frame's size in memory, because they are empty
    /// or tiny.
    #[error("a frame of {frame_bytes} bytes has too many elements for its size, at byte {at}")]
    TooDense {
        frame_bytes: usize,
        /// The start of the array that exceeded the limit.
        at: usize,
    },
    #[error("{message} has no version {version}")]
    UnsupportedVersion {
        /// Kafka's name of the message.
        message: &'static str,
        version: i16,
    },
    #[error("{left} unexpected bytes after the message, from byte {at}")]
    TrailingBytes { left: usize, at: usize },
}

/// Why a message cannot be written in a version.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum EncodeError {
    #[error("{message} has no version {version}")]
    UnsupportedVersion {
        /// Kafka's name of the message.
        message: &'static str,
        version: i16,
    },
    /// A field has a value that the version cannot express and that must not be dropped silently.
    #[error(
        "{field} is set but version {version} cannot carry it: use a version that has it or leave it at its default"
    )]
    UnsupportedField {
        /// Struct and field.
        field: &'static str,
        version: i16,
    },
    /// A null where the version allows none.
    #[error("{field} is null, which version {version} does not allow")]
    Null {
        /// Struct and field.
        field: &'static str,
        version: i16,
    },
    /// The content is longer than its length prefix can express.
    #[error("a {what} of {length} bytes or elements is longer than the protocol allows")]
    TooLong { what: &'static str, length: usize },
}
