//! Every kind of bucket keeps the same contract.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use bytes::Bytes;
use raftsman_object_storage::{BucketConfig, InvalidBucket, ObjectBucket};
use raftsman_testkit::Minio;
use raftsman_tiering::sim::MemoryBucket;
use raftsman_tiering::{Bucket, BucketError};
use tokio::runtime::Runtime;

use crate::tiering::azurite::Azurite;

/// `settings` and `variables` are `KEY=VALUE` with blanks between. A key that begins with a dot
/// follows `remote.storage`, and the last of two equal keys counts.
fn find(text: &str, name: &str) -> Option<String> {
    let mut pairs = text.split_whitespace().rev().filter_map(|pair| pair.split_once('='));
    pairs.find(|(key, _)| *key == name || format!("remote.storage{key}") == name).map(|(_, value)| value.to_owned())
}

fn open(settings: &str, variables: &str) -> Result<ObjectBucket, InvalidBucket> {
    ObjectBucket::open(&BucketConfig::read(&|name| find(settings, name), None)?, &|name| find(variables, name))
}

async fn keeps_the_contract(bucket: &dyn Bucket) {
    let list = async |directory| {
        let mut keys = bucket.list(directory).await.expect("a folder can be listed");
        keys.sort();
        keys
    };
    let keys = ["c/t-_/0/a.log", "c/t-_/0/b.meta", "c/t-_/1/a.log", "c/t-_/10/a.log"];
    assert_eq!(list("c").await, [""; 0]);
    assert_eq!(bucket.get(keys[0], None).await, Err(BucketError::NotFound(keys[0].to_owned())));
    assert_eq!(bucket.get(keys[0], Some(0..1)).await, Err(BucketError::NotFound(keys[0].to_owned())));
    assert_eq!(bucket.get(keys[0], Some(0..0)).await, Err(BucketError::NotFound(keys[0].to_owned())));
    let large = Bytes::from_iter((0..3_000_000u32).map(|number| (number % 251) as u8));
    let contents = [vec!["head".into(), large.clone()], Vec::new(), vec!["one".into()], vec!["ten".into()]];
    for (key, parts) in keys.iter().zip(&contents) {
        bucket.put(key, parts.clone()).await.expect("an object can be written");
        assert!(bucket.get(key, None).await == Ok(parts.concat().into()), "{key}");
    }
    assert!(bucket.get(keys[0], Some(1_000_004..3_000_004)).await == Ok(large.slice(1_000_000..)));
    assert_eq!(bucket.get(keys[2], Some(1..2)).await, Ok("n".into()));
    assert_eq!(list("c").await, keys);
    assert_eq!(list("c/t-_/1").await, [keys[2]]);
    assert_eq!(bucket.delete(Vec::new()).await, Ok(()));
    assert_eq!(bucket.delete(vec!["c/never/there".to_owned(), keys[0].to_owned()]).await, Ok(()));
    assert_eq!(list("c").await, keys[1..]);
    assert_eq!(bucket.delete(keys.map(str::to_owned).into()).await, Ok(()));
    assert_eq!(list("c").await, [""; 0]);
}

fn failure<T: std::fmt::Debug>(outcome: Result<T, BucketError>) -> String {
    match outcome {
        Err(BucketError::Failed(why)) => why,
        other => panic!("the request should have failed: {other:?}"),
    }
}

#[tokio::test]
async fn a_bucket_in_memory_keeps_the_contract() {
    keeps_the_contract(&MemoryBucket::default()).await;
}

#[tokio::test]
async fn a_directory_keeps_the_contract_and_is_never_created() {
    let directory = tempfile::tempdir().unwrap();
    let root = directory.path().join("shared");
    let bucket = open(&format!(".url=file://{}", root.display()), "").unwrap();
    assert!(failure(bucket.put("a/b", Vec::new()).await).contains("create or mount it"));
    assert!(failure(bucket.get("a/b", None).await).contains("create or mount it"));
    std::fs::create_dir(&root).unwrap();
    keeps_the_contract(&bucket).await;
    assert_eq!(root.read_dir().unwrap().count(), 0, "empty folders go");
    failure(bucket.put("../outside", Vec::new()).await);
    bucket.put("short", vec!["one".into()]).await.unwrap();
    assert!(matches!(bucket.get("short", Some(1..4)).await, Err(BucketError::Corrupt { .. })));
}

#[test]
#[ignore = "needs MinIO"]
fn s3_keeps_the_contract_and_trouble_is_never_a_missing_object() {
    let (mut minio, runtime) = (Minio::start(), Runtime::new().unwrap());
    let settings: String = minio.settings().iter().map(|(key, value)| format!("{key}={value} ")).collect();
    let bucket = open(&settings, "").unwrap();
    runtime.block_on(keeps_the_contract(&bucket));
    runtime.block_on(bucket.put("a/b", vec!["kept".into()])).unwrap();
    assert_eq!(runtime.block_on(bucket.prefixes()).unwrap(), ["a"]);
    let get = |bucket: &ObjectBucket| runtime.block_on(bucket.get("a/b", None));
    let of_aiven = format!(
        "rsm.config.key.prefix=cluster/ rsm.config.storage.s3.bucket.name={} rsm.config.storage.s3.endpoint.url=http://{} \
         rsm.config.storage.aws.access.key.id={} rsm.config.storage.aws.secret.access.key={}",
        Minio::BUCKET,
        minio.address(),
        Minio::KEY_ID,
        Minio::SECRET_KEY
    );
    assert_eq!(get(&open(&of_aiven, "").unwrap()), Ok("kept".into()));
    let rejected = failure(get(&open(&format!("{settings} .secret.key=wrong"), "").unwrap()));
    assert!(rejected.contains("403") && !rejected.contains(Minio::KEY_ID), "{rejected}");
    assert!(failure(get(&open(&format!("{settings} .url=s3://absent"), "").unwrap())).contains("NoSuchBucket"));
    minio.stop();
    assert!(failure(get(&bucket)).contains("refused"));
    minio.restart();
    assert_eq!(get(&bucket), Ok("kept".into()));

    let authority = minio.switch_to_tls();
    let encrypted = format!("{settings} .endpoint=https://{}", minio.address());
    assert!(failure(get(&open(&encrypted, "").unwrap())).contains("UnknownIssuer"));
    assert_eq!(
        get(&open(&format!("{encrypted} .ca.location={}", authority.display()), "").unwrap()),
        Ok("kept".into())
    );
}

#[tokio::test]
#[ignore = "needs Azurite"]
async fn azure_keeps_the_contract_and_a_missing_container_is_no_missing_object() {
    let azurite = Azurite::start();
    let settings: String = azurite.settings().iter().map(|(key, value)| format!("{key}={value} ")).collect();
    keeps_the_contract(&open(&settings, "").unwrap()).await;
    let absent = open(&format!("{settings} .url=az://absent"), "").unwrap();
    assert!(failure(absent.get("a/b", None).await).contains("ContainerNotFound"));
}

async fn every_request_fails(bucket: &ObjectBucket) {
    failure(bucket.get("a/b", None).await);
    failure(bucket.put("a/b", Vec::new()).await);
    failure(bucket.list("a").await);
    failure(bucket.delete(vec!["a/b".to_owned()]).await);
}

#[tokio::test]
async fn an_empty_mount_point_is_an_outage_also_after_a_restart() {
    let directory = tempfile::tempdir().unwrap();
    let [root, unmounted, state] = ["shared", "unmounted", "state"].map(|name| directory.path().join(name));
    let start = || open(&format!(".url=file://{}", root.display()), "").unwrap().with_state_file(state.clone());
    std::fs::create_dir(&root).unwrap();
    let bucket = start();
    bucket.put("a/b", vec!["kept".into()]).await.unwrap();
    std::fs::rename(&root, &unmounted).unwrap();
    std::fs::create_dir(&root).unwrap();
    every_request_fails(&bucket).await;
    every_request_fails(&start()).await;
    std::fs::rename(&unmounted, &root).unwrap();
    assert_eq!(bucket.get("a/b", None).await, Ok("kept".into()));
}

#[tokio::test]
async fn a_listed_mount_point_is_an_outage_until_it_is_mounted() {
    let directory = tempfile::tempdir().unwrap();
    let [root, disk] = ["shared", "disk"].map(|name| directory.path().join(name));
    std::fs::create_dir(&root).unwrap();
    std::fs::create_dir(&disk).unwrap();
    let bucket = open(&format!(".url=file://{}", root.display()), "").unwrap();
    let bucket = bucket
        .with_mount_check(|root| if root.with_file_name("disk").exists() { Err("no disk".into()) } else { Ok(()) });
    every_request_fails(&bucket).await;
    // This fails unless the mount point is still empty.
    std::fs::rename(&disk, &root).unwrap();
    bucket.put("a/b", vec!["kept".into()]).await.unwrap();
}

const S3: &str = ".url=s3://b .access.key.id=made-up .secret.key=made-up";

/// A store that passes each request's head to `serve`. Returns its URL and the heads.
fn mock_store(
    serve: impl Fn(&str, &mut TcpStream) -> io::Result<()> + Copy + Send + 'static,
) -> (String, Receiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port is free");
    let (url, (sender, heads)) = (format!("http://{}", listener.local_addr().expect("it is bound")), channel());
    std::thread::spawn(move || -> io::Result<()> {
        loop {
            let (mut stream, mut head) = (BufReader::new(listener.accept()?.0), String::new());
            while stream.read_line(&mut head)? > 2 {}
            let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
            stream.read_exact(&mut vec![0; length.unwrap_or(0)])?;
            sender.send(head.clone()).map_err(io::Error::other)?;
            std::thread::spawn(move || serve(&head, stream.get_mut()));
        }
    });
    (url, heads)
}

fn respond(stream: &mut TcpStream, status: u16, body: &str) -> io::Result<()> {
    write!(
        stream,
        "HTTP/1.1 {status} X\r\nconnection: close\r\netag: 1\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    )
}

#[tokio::test]
async fn the_response_of_a_gateway_is_an_outage() {
    for (status, body) in [(404, ""), (404, "no route to a backend"), (200, "<html><body>maintenance</body></html>")] {
        let (url, _heads) = mock_store(move |_, stream| respond(stream, status, body));
        for store in [S3, ".url=az://b .account=me .secret.key=a2V5"] {
            every_request_fails(&open(&format!("{store} .endpoint={url}"), "").unwrap()).await;
        }
    }
}

#[tokio::test]
async fn objects_are_deleted_singly_if_bulk_delete_is_rejected() {
    for rejection in [400, 404, 405, 501] {
        let (url, heads) =
            mock_store(move |head, stream| respond(stream, if head.starts_with("POST") { rejection } else { 204 }, ""));
        let bucket = open(&format!("{S3} .endpoint={url}"), "").unwrap();
        assert_eq!(bucket.delete(vec!["a/b".to_owned(), "a/c".to_owned()]).await, Ok(()));
        assert_eq!(heads.try_iter().filter(|head| head.starts_with("DELETE /b/a/")).count(), 2, "{rejection}");
    }
}

#[tokio::test]
async fn a_busy_store_gets_no_single_deletes_and_only_a_command_waits_for_it() {
    static REQUESTS: AtomicUsize = AtomicUsize::new(0);
    static REPORTS: AtomicUsize = AtomicUsize::new(0);
    let (url, heads) = mock_store(|head, stream| match head.starts_with("GET") && REQUESTS.fetch_add(1, SeqCst) > 6 {
        true => respond(stream, 200, "kept"),
        false => respond(stream, 503, "<Error><Code>SlowDown</Code></Error>"),
    });
    let settings = format!("{S3} .endpoint={url}");
    let bucket = open(&settings, "").unwrap();
    failure(bucket.delete(vec!["a/b".to_owned()]).await);
    assert!(heads.try_iter().all(|head| head.starts_with("POST")));
    failure(bucket.get("a/b", None).await);
    let waiting = |settings: &str| {
        let config = BucketConfig::read(&|name| find(settings, name), None).unwrap();
        ObjectBucket::open(&config.waiting(|_| _ = REPORTS.fetch_add(1, SeqCst)), &|_| None).unwrap()
    };
    assert_eq!(waiting(&settings).get("a/b", None).await, Ok("kept".into()));
    assert!(REPORTS.swap(0, SeqCst) > 0);
    let [closed] = raftsman_testkit::free_ports(std::net::Ipv4Addr::LOCALHOST);
    failure(waiting(&format!("{S3} .endpoint=http://{closed}")).get("a/b", None).await);
    assert_eq!(REPORTS.load(SeqCst), 0, "a wrong address is reported at once");
}

#[tokio::test]
async fn uploads_have_a_checksum_only_where_it_is_required_and_request_the_encryption() {
    for (is_required, expected_requests) in [(true, 3), (false, 2)] {
        let (url, heads) = mock_store(move |head, stream| {
            respond(stream, if head.contains("x-amz-checksum-sha256:") == is_required { 200 } else { 400 }, "")
        });
        let bucket = open(&format!("{S3} .endpoint={url} .kms.key.id=backups"), "").unwrap();
        for key in ["a/b", "a/c"] {
            assert_eq!(bucket.put(key, vec!["one".into()]).await, Ok(()));
        }
        let is_encrypted = |head: &String| head.contains("encryption: aws:kms") && head.contains("key-id: backups");
        assert_eq!(heads.try_iter().filter(is_encrypted).count(), expected_requests);
    }
}

#[tokio::test]
async fn a_large_upload_that_is_cut_off_is_repeated_with_a_checksum() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let settings = format!("{S3} .endpoint=http://{}", listener.local_addr().unwrap());
    const BYTES: usize = 20 << 20;
    std::thread::spawn(move || -> io::Result<()> {
        loop {
            let (mut stream, mut head) = (BufReader::new(listener.accept()?.0), String::new());
            while stream.read_line(&mut head)? > 2 {}
            if head.contains("x-amz-checksum-sha256:") {
                stream.read_exact(&mut vec![0; BYTES])?;
                respond(stream.get_mut(), 200, "")?;
            }
        }
    });
    assert_eq!(open(&settings, "").unwrap().put("a/b", vec![vec![0; BYTES].into()]).await, Ok(()));
}

/// Each request takes longer than the 20 seconds for which it may stall.
#[tokio::test]
async fn slow_transfers_complete_and_stalled_ones_end() {
    let (url, _heads) = mock_store(|head, stream| {
        let is_download = head.starts_with("GET /b/slow");
        if is_download {
            write!(stream, "HTTP/1.1 206 X\r\ncontent-range: bytes 0-1/2\r\ncontent-length: 2\r\n\r\n")?;
        }
        for _ in 0..2 {
            std::thread::sleep(Duration::from_secs(11)); // tidy: stands for a slow link
            stream.write_all(if is_download { b"x" } else { b"" })?;
        }
        if head.starts_with("PUT") { respond(stream, 200, "") } else { stream.read_exact(&mut [0]) }
    });
    let bucket = open(&format!("{S3} .endpoint={url}"), "").unwrap();
    let upload = bucket.put("slow", vec![vec![0; 500_000].into()]);
    let (upload, download, stalled) = tokio::join!(upload, bucket.get("slow", Some(0..2)), bucket.get("stalled", None));
    assert_eq!((upload, download), (Ok(()), Ok("xx".into())));
    assert!(failure(stalled).contains("no response within 20 s"));
}

#[tokio::test]
async fn requests_have_the_chosen_credentials_and_messages_have_none() {
    let (url, heads) = mock_store(|head, stream| respond(stream, 403, head));
    let variables = "AWS_ACCESS_KEY_ID=OF-VARIABLE AWS_SECRET_ACCESS_KEY=zzz AWS_SESSION_TOKEN=PASSING";
    for (settings, path, secret) in [
        (".url=s3://b/p .access.key.id=OF-FILE .secret.key=zzz", "GET /b/p/a/k ", "OF-FILE"),
        (".url=s3://b .credentials=environment", "GET /b/a/k ", "OF-VARIABLE"),
        (".url=s3://b .credentials=environment", "GET /b/a/k ", "PASSING"),
        (".url=az://b/p .account=me .token=sv=1&sig=SIGNED", "GET /b/p/a/k?", "SIGNED"),
    ] {
        let bucket = open(&format!("{settings} .endpoint={url}"), variables).unwrap();
        let (why, head) = (failure(bucket.get("a/k", None).await), heads.try_recv().unwrap());
        assert!(head.starts_with(path) && head.contains(secret), "{head}");
        assert!(why.contains("403") && !why.contains(secret), "{why}");
    }
}

/// Opening makes no request, and none of these gets that far.
#[test]
fn settings_that_leave_the_credentials_open_are_rejected() {
    for (settings, expected) in [
        ("", "remote.storage.url is not set"),
        (".url=https://user:pw@host/b", "belongs in remote.storage.endpoint"),
        (".url=file://relative", "file:///PATH"),
        (".url=s3://b/../c", "s3://BUCKET/PREFIX"),
        (".url=s3://b rsm.config.storage.s3.bucket.name=c", "are both set and differ"),
        (".url=file:///b rsm.config.encryption.enabled=true", "requires client-side encryption"),
        (".url=s3://b .endpoint=minio:9000", "must be a URL"),
        (".url=s3://b .region=r", "there are no credentials"),
        (".url=s3://b .access.key.id=a .secret.key=b", "remote.storage.region is not set"),
        (".url=s3://b .region=r .credentials=static", "remote.storage.access.key.id is not set"),
        (".url=s3://b .region=r .access.key.id=a", "remote.storage.secret.key is not set"),
        (".url=s3://b .region=r .credentials=environment .secret.key=b", "would ignore the configured key"),
        (".url=s3://b .region=r .credentials=environment", "AWS_ACCESS_KEY_ID is not set"),
        (".url=s3://b .region=r .credentials=web-identity", "AWS_WEB_IDENTITY_TOKEN_FILE is not set"),
        (".url=s3://b .region=r .credentials=container", "AWS_CONTAINER_CREDENTIALS_FULL_URI is not set"),
        (".url=s3://b .region=r .access.key.id=a .secret.key=b .ca.location=/absent", "/absent cannot be read"),
        (".url=gs://b .kms.key.id=k", "apply only to S3"),
        (".url=s3://b .kms.key.id=k .server.side.encryption=aes256", "would ignore"),
        (".url=s3://b .server.side.encryption=kms", "must be AES256"),
        (r#".url=gs://b .secret.key={"type":"external_account"}"#, "external_account are not supported"),
        (".url=gs://b", "there are no credentials"),
        (".url=gs://b .credentials=static", "remote.storage.secret.key is not set"),
        (".url=gs://b .credentials=environment", "GOOGLE_APPLICATION_CREDENTIALS is not set"),
        (".url=gs://b .secret.key=nonsense", "are unusable"),
        (".url=az://b .secret.key=a2V5", "remote.storage.account is not set"),
        (".url=az://b .account=me .credentials=environment", "AZURE_CLIENT_ID is not set"),
    ] {
        let rejection = open(settings, "").unwrap_err().to_string();
        assert!(rejection.contains(expected) && !rejection.contains("pw"), "{settings}: {rejection}");
    }
    let rejection = open(".url=s3://b .region=r .credentials=environment", "AWS_PROFILE=work").unwrap_err();
    assert!(rejection.to_string().contains("AWS profiles"), "{rejection}");
}
