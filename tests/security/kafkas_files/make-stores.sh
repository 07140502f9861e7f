#!/usr/bin/env bash
# Makes an authority with openssl and stores with keytool in the current folder, as guides for Kafka do.
# The server's store is JKS with a password of its own for the key; the others are keytool's default, PKCS#12.
set -euo pipefail
export JAVA_TOOL_OPTIONS='-XX:TieredStopAtLevel=1 -XX:+UseSerialGC'
openssl req -new -x509 -days 365 -subj /CN=authority -keyout ca-key -out ca-cert -passout pass:ca-secret
keytool -keystore truststore.jks -storepass trust-secret -importcert -noprompt -alias CARoot -file ca-cert

# make_store SUBJECT KEYTOOL-OPTION...
make_store() {
  local subject=$1
  shift
  keytool "$@" -genkeypair -alias own -keyalg RSA -keysize 2048 -dname "$subject"
  keytool "$@" -certreq -alias own -file request
  openssl x509 -req -days 365 -CA ca-cert -CAkey ca-key -CAcreateserial -passin pass:ca-secret -in request -out signed
  cat ca-cert >>signed
  keytool "$@" -importcert -noprompt -alias own -file signed
}

make_store 'CN=localhost,OU=Brokers,O=Example\, Inc.,C=DE' \
  -keystore server.keystore.jks -storetype JKS -storepass store-secret -keypass key-secret
make_store 'CN=Billing,OU=Services,O=Example\, Inc.,C=DE' -keystore client.keystore.jks -storepass client-secret
