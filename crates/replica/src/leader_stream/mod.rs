pub(crate) mod follower_streams;
pub(crate) mod send_stream;
