//! The requests to Google Cloud Storage, whose regional endpoints serve only the XML API.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;

use raftsman_tiering::Bucket;

use raftsman_object_storage::{BucketConfig, ObjectBucket};

/// Serves the XML API of a bucket that holds nothing, and returns the first line of each request.
fn regional_gcs(listener: &TcpListener, requests: usize) -> Vec<String> {
    let serve = |_| {
        let (mut stream, _) = listener.accept().expect("the store works");
        let mut reader = BufReader::new(&stream);
        let head =
            Vec::from_iter((&mut reader).lines().map(|line| line.expect("a line")).take_while(|line| !line.is_empty()));
        let length = head.iter().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
        reader.read_exact(&mut vec![0; length.unwrap_or(0)]).expect("the store works");
        let (status, body) = match head[0].split(' ').next() {
            Some("PUT") => ("200 OK", ""),
            Some("DELETE") if head[0].contains("records") => ("204 No Content", ""),
            Some("DELETE") => ("404 Not Found", "<Error><Code>NoSuchKey</Code></Error>"),
            _ => ("404 Not Found", "Not Found"),
        };
        let headers = format!("etag: \"1\"\r\nconnection: close\r\ncontent-length: {}", body.len());
        write!(stream, "HTTP/1.1 {status}\r\n{headers}\r\n\r\n{body}").expect("the store works");
        head[0].replace("%2F", "/")
    };
    (0..requests).map(serve).collect()
}

#[tokio::test]
async fn gcs_objects_are_deleted_without_batches() {
    let listener = TcpListener::bind("127.0.0.1:0").expect("the store works");
    let key = r#"{"type": "service_account", "private_key": "", "private_key_id": "", "client_email": "",
        "disable_oauth": true}"#;
    let endpoint = format!("http://{}", listener.local_addr().expect("the store works"));
    let settings = |name: &str| match name {
        "remote.storage.endpoint" => Some(endpoint.clone()),
        "remote.storage.secret.key" => Some(key.to_owned()),
        _ => None,
    };
    let config = BucketConfig::read(&settings, Some("gs://b/kafka")).expect("the store works");
    let server = std::thread::spawn(move || regional_gcs(&listener, 3));
    let bucket = ObjectBucket::open(&config, &|_| None).expect("the store works");
    bucket.put("records", vec!["data".into()]).await.expect("the store works");
    bucket.delete(vec!["records".to_owned(), "missing".to_owned()]).await.expect("the store works");
    let mut requests = server.join().expect("the store works");
    requests.sort();
    let expected = ["DELETE /b/kafka/missing", "DELETE /b/kafka/records", "PUT /b/kafka/records"];
    assert_eq!(requests, expected.map(|it| format!("{it} HTTP/1.1")));
}
