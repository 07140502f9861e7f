use std::error::Error;

/// The innermost cause of a connection error, such as "Connection refused", for a log line. The gRPC and HTTP/2 errors
/// that wrap the cause do not help an operator.
pub fn root_cause(error: &(dyn Error + 'static)) -> String {
    let mut cause = error;
    while let Some(source) = cause.source() {
        cause = source;
    }
    cause.to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_root_cause_of_a_failed_connect_is_the_os_error() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        drop(listener);
        let second = std::time::Duration::from_secs(1);
        let endpoint = crate::endpoint(&address).unwrap();
        let error =
            endpoint.connect_with_connector(crate::connector(second, crate::Security::Plaintext)).await.unwrap_err();
        assert!(root_cause(&error).starts_with("Connection refused"), "{}", root_cause(&error));
    }
}
