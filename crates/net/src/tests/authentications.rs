//! Tests of this crate's SASL client against a real listener, with SCRAM, delegation tokens and an OAuth provider.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::runtime::Runtime;
use raftsman_env::sync::Mutex;
use raftsman_env::time::Instant;
use raftsman_protocol::messages::sasl_handshake::SaslHandshakeRequest;
use raftsman_sasl::{
    Credentials, Extensions, TokenCredential, TokenRequest, TokenRules, Trust, salt_password, scram_credential,
};
use raftsman_tls::rustls::{ServerConnection, StreamOwned};
use raftsman_tls::{CertificateAuthority, ServerTls, TlsSettings, days_from_now};
use raftsman_types::ScramMechanism::Sha512;
use raftsman_types::{ScramCredential, ScramMechanism, WallTime};

use super::{Net, config, serve_as};
use crate::clock::wall_time;
use crate::sasl::REFETCH_PAUSE;
use crate::{
    Exchange, KeySource, KeysAtStartup, Mechanism, Provider, ProviderTimeouts, SaslCredentials, SaslServer,
    SaslSettings, Security, Stream, TokenSource, connect,
};

const KEYS: &str = include_str!("../../../sasl/testdata/keys.json");
const TOKENS: &str = include_str!("../../../sasl/testdata/tokens.txt");
const LIMIT: Duration = Duration::from_secs(60);
const WAIT_TIMEOUT: ProviderTimeouts =
    ProviderTimeouts { connect_timeout: LIMIT, read_timeout: LIMIT, backoff: Duration::ZERO, max_backoff: LIMIT };

struct Metadata;

impl Credentials for Metadata {
    fn user(&self, mechanism: ScramMechanism, name: &str) -> Option<ScramCredential> {
        (name == "ann").then(|| scram_credential(mechanism, &salt_password(mechanism, b"pw", b"s", 4096), b"s", 4096))
    }

    fn token(&self, _token_id: &str) -> Option<TokenCredential> {
        Some(TokenCredential {
            owner: "ann".into(),
            password: "hmac".into(),
            expires: WallTime(wall_time().0 + 600_000),
        })
    }

    fn shared_secret(&self) -> Option<[u8; 16]> {
        None
    }
}

struct Listener {
    net: Net,
    server: Arc<SaslServer>,
    runtime: Runtime,
}

impl Listener {
    fn start(settings: SaslSettings) -> Listener {
        let server = Arc::new(SaslServer::start(settings).unwrap());
        let runtime = raftsman_env::runtime::current_thread().build().unwrap();
        Listener { net: serve_as(config(), None, Some(server.clone())), server, runtime }
    }

    fn with_scram(session_lifetime: Option<Duration>) -> Listener {
        let mechanisms = vec![(Mechanism::Plain, None), (Mechanism::Scram(Sha512), session_lifetime)];
        let own = Some(SaslCredentials::scram(Sha512, "node", "file"));
        Listener::start(SaslSettings { mechanisms, own, ..SaslSettings::plain(&[("bob", "plain")]) })
    }

    fn with_keys(provider: Provider) -> Listener {
        Listener::with_source(KeySource {
            provider,
            refresh: Duration::from_secs(3600),
            at_startup: KeysAtStartup::Required,
        })
    }

    fn with_source(keys: KeySource) -> Listener {
        let trust = Trust::Signed { issuer: Some("issuer".into()), audiences: vec!["kafka".into()] };
        Listener::start(SaslSettings {
            mechanisms: vec![(Mechanism::OauthBearer, None)],
            token_rules: Some(TokenRules {
                trust,
                groups_claim: None,
                subject_claim: "sub".into(),
                clock_skew: Duration::ZERO,
            }),
            token_keys: Some(keys),
            ..SaslSettings::plain(&[])
        })
    }

    fn authenticate(&self, auth: &SaslCredentials) -> io::Result<Stream> {
        self.runtime.block_on(connect("127.0.0.1", self.net.address.port(), &Security::SaslPlaintext(auth.clone())))
    }

    fn rejection(&self, auth: &SaslCredentials) -> String {
        let error = self.authenticate(auth).err().unwrap();
        assert_eq!(error.kind(), io::ErrorKind::PermissionDenied, "{error}");
        error.to_string()
    }
}

/// A fake OAuth provider endpoint. It sends the given HTTP responses in order, and then repeats the last response.
struct Endpoint {
    url: String,
    requests: Arc<Mutex<Vec<String>>>,
}

impl Endpoint {
    fn start(responses: &[(u16, &str)], tls: Option<ServerTls>) -> Endpoint {
        let socket = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http{}://{}/path", if tls.is_some() { "s" } else { "" }, socket.local_addr().unwrap());
        let http = |(status, body): &(u16, &str)| {
            format!("HTTP/1.1 {status} X\r\ncontent-length: {}\r\n\r\n{body}", body.len())
        };
        let responses: Vec<String> = responses.iter().map(http).collect();
        let requests = Arc::<Mutex<Vec<String>>>::default();
        let seen = requests.clone();
        std::thread::spawn(move || {
            for (turn, stream) in socket.incoming().flatten().enumerate() {
                let response = &responses[turn.min(responses.len() - 1)];
                // Ignore errors, because some tests make the client reject this server's certificate.
                let _ = match &tls {
                    Some(tls) => {
                        serve(StreamOwned::new(ServerConnection::new(tls.config()).unwrap(), stream), response, &seen)
                    }
                    None => serve(stream, response, &seen),
                };
            }
        });
        Endpoint { url, requests }
    }

    fn provider(&self) -> Provider {
        Provider::new(&self.url, |_| None, WAIT_TIMEOUT).unwrap()
    }
}

fn serve(stream: impl Read + Write, response: &str, seen: &Mutex<Vec<String>>) -> io::Result<()> {
    let (mut stream, mut request) = (BufReader::new(stream), String::new());
    while stream.read_line(&mut request)? > 2 {}
    let length = request.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    stream.by_ref().take(length.unwrap_or(0)).read_to_string(&mut request)?;
    seen.lock().push(request);
    stream.get_mut().write_all(response.as_bytes())?;
    stream.get_mut().flush()
}

/// Returns a token endpoint's JSON response. Its access token is signed with the key `rsa` from [`KEYS`].
fn token_response() -> String {
    format!(r#"{{"access_token": "{}"}}"#, TOKENS.lines().next().unwrap())
}

fn bearer(provider: Provider) -> SaslCredentials {
    let request = Some(TokenRequest::new("id", "secret", None, false));
    SaslCredentials::bearer(TokenSource { provider, request, subject_claim: "sub".into() }, Extensions::default())
}

#[test]
fn scram_knows_the_node_at_once_and_users_and_tokens_with_the_metadata() {
    let listener = Listener::with_scram(None);
    let (ann, token) =
        (SaslCredentials::scram(Sha512, "ann", "pw"), SaslCredentials::delegation_token(Sha512, "id", "hmac"));
    listener.authenticate(&SaslCredentials::scram(Sha512, "node", "file")).unwrap();
    let invalid =
        "Authentication failed during authentication due to invalid credentials with SASL mechanism SCRAM-SHA-512";
    assert!(listener.rejection(&ann).ends_with(invalid));
    listener.server.use_credentials(Arc::new(Metadata));
    assert!(listener.authenticate(&ann).unwrap().renew_session_at.is_none());
    assert!(listener.authenticate(&token).unwrap().renew_session_at.is_some(), "the session ends with the token");
    assert!(listener.rejection(&SaslCredentials::scram(Sha512, "ann", "wrong")).ends_with(invalid));
    let other_mechanism = listener.rejection(&SaslCredentials::scram(ScramMechanism::Sha256, "ann", "pw"));
    assert!(other_mechanism.ends_with("SASL/SCRAM-SHA-256, only PLAIN, SCRAM-SHA-512"), "{other_mechanism}");
}

#[test]
fn a_typed_password_is_checked_with_each_mechanism() {
    let listener = Listener::with_scram(None);
    listener.server.use_credentials(Arc::new(Metadata));
    let servers = [Arc::new(SaslServer::plain(&[("cy", "first")])), listener.server.clone()];
    let check = |name, password| {
        listener.runtime.block_on(SaslServer::check_password(&servers, name, password, "console", None))
    };
    assert!(check("ann", "pw") && check("bob", "plain") && check("cy", "first"));
    assert!(!check("ann", "plain") && !check("eve", ""));
}

#[test]
fn a_pipelined_exchange_authenticates_again_and_another_is_replaced() {
    let listener = Listener::with_scram(Some(Duration::from_secs(3600)));
    let auth = SaslCredentials::scram(Sha512, "node", "file");
    let [first, second, third] = [(); 3].map(|()| {
        let mut stream = listener.authenticate(&auth).unwrap();
        assert!(stream.renew_session_at.replace(raftsman_env::time::Instant::now()).is_some());
        stream
    });
    listener.runtime.block_on(async {
        let request = SaslHandshakeRequest { mechanism: "SCRAM-SHA-512".into() };
        assert_eq!(auth.start_exchange(first, None, 1000).ask(&request, 1, LIMIT).await.unwrap().error_code, 0);
        let exchange = SaslCredentials::scram(Sha512, "node", "changed").start_exchange(second, None, 1000);
        assert!(exchange.ask(&request, 1, LIMIT).await.is_err(), "the renewal comes first, and fails");
        assert!(Exchange::new(third, None, 1000).is_broken());
    });
}

#[test]
fn one_token_serves_all_connections() {
    let keys = Endpoint::start(&[(503, ""), (200, KEYS)], None);
    let (listener, tokens) = (Listener::with_keys(keys.provider()), Endpoint::start(&[(200, &token_response())], None));
    let auth = bearer(tokens.provider());
    for _ in 0..3 {
        assert!(listener.authenticate(&auth).unwrap().renew_session_at.is_some());
    }
    assert_eq!(auth.user_name().as_deref(), Some("ann"));
    let [request] = &tokens.requests.lock().clone()[..] else { panic!("one request") };
    assert!(request.starts_with("POST /path ") && request.contains("Basic aWQ6c2VjcmV0"), "{request}");
    assert!(request.ends_with("grant_type=client_credentials"));
}

#[test]
fn a_rejection_of_the_provider_is_final_and_shows_no_secret() {
    let tokens = Endpoint::start(&[(401, r#"{"error": "invalid_client", "error_description": "secret"}"#)], None);
    let error = bearer(tokens.provider()).prepare().unwrap_err();
    assert!(error.ends_with("401 Unauthorized (invalid_client: [hidden])") && !error.contains("secret"), "{error}");
    assert_eq!(tokens.requests.lock().len(), 1);
}

#[test]
fn an_unknown_key_is_fetched_but_not_for_each_token() {
    let old = KEYS.replace("\"rsa\"", "\"old\"");
    let auth = bearer(Endpoint::start(&[(200, &token_response())], None).provider());

    let rotated = Endpoint::start(&[(200, &old), (200, KEYS)], None);
    let listener = Listener::with_keys(rotated.provider());
    listener.authenticate(&auth).expect("the first token of the new key waits for it");

    let listener = Listener::with_keys(Endpoint::start(&[(200, &old), (503, "")], None).provider());
    let error = listener.authenticate(&auth).err().unwrap();
    assert_ne!(error.kind(), io::ErrorKind::PermissionDenied, "{error}");

    let (unchanged, began) = (Endpoint::start(&[(200, &old)], None), Instant::now());
    let listener = Listener::with_keys(unchanged.provider());
    let servers = [listener.server.clone()];
    let checks = (0..50).map(|_| SaslServer::check_token(&servers, TOKENS.lines().next().unwrap(), "http", None));
    let outcomes = listener.runtime.block_on(futures::future::join_all(checks));
    assert!(outcomes.into_iter().all(|outcome| outcome.err() == Some(crate::TokenRejection::Invalid)));
    assert!(listener.rejection(&auth).contains("invalid_token"));
    let fetches = unchanged.requests.lock().len() as u64;
    assert!(fetches <= 2 + began.elapsed().as_secs() / REFETCH_PAUSE.as_secs(), "{fetches}");
}

#[test]
fn without_keys_a_token_is_neither_accepted_nor_rejected_for_good() {
    let auth = bearer(Endpoint::start(&[(200, &token_response())], None).provider());
    let optional = |keys: Endpoint| {
        Listener::with_source(KeySource {
            provider: keys.provider(),
            refresh: LIMIT * 60,
            at_startup: KeysAtStartup::Awaited,
        })
    };
    let error = optional(Endpoint::start(&[(404, "")], None)).authenticate(&auth).err().unwrap();
    assert_ne!(error.kind(), io::ErrorKind::PermissionDenied, "{error}");
    let listener = optional(Endpoint::start(&[(404, ""), (200, KEYS)], None));
    super::eventually("the keys are there", || listener.authenticate(&auth).is_ok());
}

#[test]
fn https_trusts_only_the_given_authority() {
    let [ours, foreign] = ["ours", "foreign"].map(|name| CertificateAuthority::create(name, days_from_now(1)).unwrap());
    let issued = ours.issue("provider", &["127.0.0.1"], days_from_now(1)).unwrap();
    let settings = TlsSettings::read(|key| match key {
        "ssl.keystore.key" => Some(issued.key_pem.clone()),
        "ssl.keystore.certificate.chain" => Some(issued.certificate_pem.clone()),
        _ => None,
    });
    let tokens = Endpoint::start(&[(200, &token_response())], Some(ServerTls::new("test", settings.unwrap()).unwrap()));
    let trusting = |authority: &CertificateAuthority| {
        let ssl = |key: &str| (key == "ssl.truststore.certificates").then(|| authority.certificate_pem().to_owned());
        bearer(Provider::new(&tokens.url, ssl, WAIT_TIMEOUT).unwrap()).prepare()
    };
    assert!(trusting(&foreign).unwrap_err().contains("certificate"));
    assert!(tokens.requests.lock().is_empty());
    trusting(&ours).unwrap();
}
