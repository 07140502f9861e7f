use raftsman_tiering::{CopyLag, Span};
use raftsman_types::WallTime;

#[test]
fn a_closed_segment_is_copied_when_either_lag_is_reached() {
    let span = |end, newest_ms| Span { end, bytes: 10, newest_ms, is_active: end == 4 };
    let spans = [span(1, 100), span(2, 200), span(3, 300), span(4, 0)];
    let due = |ms, bytes| CopyLag { ms, bytes }.due(&spans, WallTime(300)).len();
    assert_eq!([due(None, None), due(Some(0), None), due(Some(500), Some(0))], [3, 3, 3]);
    assert_eq!([due(Some(100), None), due(Some(101), None), due(Some(201), None)], [2, 1, 0]);
    assert_eq!([due(None, Some(20)), due(None, Some(21)), due(Some(100), Some(31))], [2, 1, 2]);
    assert_eq!(CopyLag { ms: Some(500), bytes: None }.due(&spans, WallTime(250)).len(), 0);
    assert_eq!(CopyLag { ms: Some(500), bytes: None }.due(&spans, WallTime(50)).len(), 3, "they are in the future");
}
