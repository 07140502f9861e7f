#!/bin/bash
# Makes the stores in this directory, with the commands that people use. They protect nothing.
# Needs OpenSSL 3.0, whose `x509 -req` writes version 1 unless it gets extensions, and keytool 17.
set -euo pipefail
out=$(cd "$(dirname "$0")" && pwd)
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
cd "$work"

days=36500
ec=(-newkey ec -pkeyopt ec_paramgen_curve:P-256)
host='subjectAltName=DNS:localhost,IP:127.0.0.1'

# self NAME SUBJECT [OPTIONS OF req]: a self-signed certificate, which OpenSSL marks as an authority.
self() {
  openssl req -x509 -nodes -days $days -subj "$2" -keyout "$1.key" -out "$1.crt" "${@:3}"
  cat "$1.key" "$1.crt" >"$1.pem"
}

# sign NAME ISSUER EXTENSIONS [OPTIONS OF x509]: signs NAME.csr.
sign() {
  local extensions=()
  if [ -n "$3" ]; then
    printf '%b\n' "$3" >extensions
    extensions=(-extfile extensions)
  fi
  openssl x509 -req -in "$1.csr" -CA "$2.crt" -CAkey "$2.key" -days $days -out "$1.crt" "${extensions[@]}" "${@:4}"
}

# leaf NAME SUBJECT ISSUER EXTENSIONS [OPTIONS OF req]: a key and its certificate in NAME.pem.
leaf() {
  local options=("${@:5}")
  [ $# -gt 4 ] || options=("${ec[@]}")
  openssl req -new -nodes -utf8 -subj "$2" -keyout "$1.key" -out "$1.csr" "${options[@]}"
  sign "$1" "$3" "$4"
  cat "$1.key" "$1.crt" >"$1.pem"
}

store() {
  keytool -J-XX:TieredStopAtLevel=1 -noprompt -storepass store-secret -keystore "$@"
}

# signed_by_ca STORE KEY-PASSWORD [OPTIONS OF -genkeypair]: the steps of Kafka's manual.
signed_by_ca() {
  local entry=(-alias node -keypass "$2")
  store "$1" "${entry[@]}" -genkeypair -dname 'CN=localhost, O=Keytool' "${@:3}"
  store "$1" "${entry[@]}" -certreq -file "$1.csr"
  sign "$1" ca ''
  store "$1" -importcert -alias ca -file ca.crt
  store "$1" "${entry[@]}" -importcert -file "$1.crt"
}

self ca /CN=ca -newkey rsa:2048

# Formats of keys.
leaf rsa /CN=rsa ca "$host" -newkey rsa:2048
leaf ec /CN=ec ca "$host"
leaf ed25519 /CN=ed25519 ca "$host" -newkey ed25519
with() { cat - "$1.crt" >"$2.pem"; }
openssl rsa -in rsa.key -traditional | with rsa pkcs1
openssl ec -in ec.key | with ec sec1
encrypt() { openssl pkcs8 -topk8 -in ec.key -passout pass:key-secret "$@"; }
encrypt | with ec pbes2
encrypt -v2 des3 | with ec pbes2-3des
encrypt -v1 PBE-SHA1-3DES | with ec pbe-sha1-3des
openssl ec -in ec.key -aes128 -passout pass:key-secret | with ec proc-type
with ec mismatch <rsa.key
leaf p521 /CN=p521 ca "$host" -newkey ec -pkeyopt ec_paramgen_curve:P-521
leaf rsa1024 /CN=rsa1024 ca "$host" -newkey rsa:1024

# Stores of OpenSSL.
p12() { openssl pkcs12 -export -passout pass:store-secret "$@"; }
p12 -inkey ec.key -in ec.crt -certfile ca.crt -out openssl.p12
p12 -inkey ec.key -in ec.crt -legacy -out legacy.p12
p12 -nokeys -in ca.crt -out trust-openssl.p12

# Stores of keytool. Without -storetype it writes PKCS#12, whatever the name.
signed_by_ca keytool.jks key-secret -storetype JKS -keyalg RSA -keysize 2048
signed_by_ca keytool-pkcs12.jks store-secret -keyalg EC -groupname secp384r1
store trust.jks -storetype JKS -importcert -alias ca -file ca.crt
store trust-keytool.p12 -importcert -alias ca -file ca.crt
store dsa.jks -storetype JKS -keypass store-secret -genkeypair -alias dsa -keyalg DSA -dname CN=dsa -validity $days
cp dsa.jks aliases.jks
for name in one two; do
  store aliases.jks -keypass store-secret -genkeypair -alias $name -keyalg EC -dname CN=$name -validity $days
done

# Chains.
self self-signed /CN=localhost "${ec[@]}"
leaf version1 /CN=localhost ca ''
leaf marked-as-ca /CN=marked ca "$host\nbasicConstraints=critical,CA:true"
leaf marked-server-only /CN=marked ca "$host\nbasicConstraints=CA:true\nextendedKeyUsage=serverAuth"
leaf cn-only /CN=localhost ca 'basicConstraints=CA:false'
leaf cn-and-san /CN=localhost ca 'subjectAltName=DNS:other'
leaf server-only /CN=server ca "$host\nextendedKeyUsage=serverAuth"
leaf intermediate /CN=intermediate ca 'basicConstraints=CA:true'
leaf below /CN=below intermediate "$host"
cat ca.crt intermediate.crt below.crt below.key >reversed-chain.pem
leaf by-leaf /CN=admin ec "$host"
leaf by-leaf-version1 /CN=admin ec ''
leaf by-version1 /CN=admin version1 "$host"
self same-name /CN=ca "${ec[@]}"
leaf by-same-name /CN=localhost same-name ''
self constrained /CN=constrained "${ec[@]}" -addext 'nameConstraints=critical,permitted;DNS:example.com'
leaf constrained-cn /CN=localhost constrained 'basicConstraints=CA:false'
leaf constrained-version1 /CN=localhost constrained ''
leaf not-for-signing /CN=limited self-signed 'keyUsage=keyAgreement'
leaf marked-not-for-signing /CN=limited self-signed 'basicConstraints=CA:true\nkeyUsage=keyCertSign'
leaf netscape-email /CN=limited self-signed 'nsCertType=email'
leaf not-issuing /CN=not-issuing self-signed 'basicConstraints=CA:true\nkeyUsage=digitalSignature'
leaf by-not-issuing /CN=limited not-issuing "$host"
cat not-issuing.crt >>by-not-issuing.pem
leaf sha1 /CN=localhost ca ''
sign sha1 ca '' -sha1
with sha1 sha1 <sha1.key
leaf expired-version1 /CN=localhost ca ''
sign expired-version1 ca '' -days -1
with expired-version1 expired-version1 <expired-version1.key
leaf subject '/DC=org/C=DE/ST=Köln/L= x /street=a;b/O=A, B/OU=x+UID=u/title=t/CN=al=ce #1/emailAddress=a@b.c' ca ''

# corporate NAME CA-EXTENSIONS OWN-EXTENSIONS [SUBJECT]: a chain below an intermediate CA.
corporate() {
  leaf middle /CN=middle self-signed "basicConstraints=critical,CA:true\n$2"
  leaf "$1" "${4:-/O=Shop/CN=ann}" middle "$3"
  cat middle.crt >>"$1.pem"
  rm middle.pem
}
policy=certificatePolicies=critical,1.2.3.4
corporate any-usage extendedKeyUsage=emailProtection "$host\nextendedKeyUsage=anyExtendedKeyUsage"
corporate policies "$policy\npolicyConstraints=critical,inhibitPolicyMapping:0\ninhibitAnyPolicy=critical,0
policyMappings=critical,1.2.3.4:1.2.3.5" "$host\n$policy"
corporate policy-missing policyConstraints=critical,requireExplicitPolicy:0 "$host"
corporate policy-qualifier '' "$host\ncertificatePolicies=critical,@p\n[p]\npolicyIdentifier=1.2.3.4\nCPS.1=http://example.com"
corporate unknown-critical '' "$host\n$policy\n1.2.3.4=critical,ASN1:NULL"
corporate dns-permitted 'nameConstraints=critical,permitted;DNS:localhost' "$host"
corporate dns-excluded "$policy\nnameConstraints=critical,excluded;DNS:localhost" "$host"
required='policyConstraints=requireExplicitPolicy:0\ncertificatePolicies=1.2.3.4'
corporate required-present "$required" "$host\n$policy"
corporate required-missing "$required" "$host"
corporate required-mapped "$required\npolicyMappings=1.2.3.4:1.2.3.5" "$host\ncertificatePolicies=1.2.3.5"
corporate required-unmapped "$required\npolicyMappings=1.2.3.4:1.2.3.5" "$host\n$policy"
corporate required-inhibited "$required\ninhibitAnyPolicy=critical,0" "$host\ncertificatePolicies=2.5.29.32.0"
corporate ca-qualifier 'certificatePolicies=critical,@p\n[p]\npolicyIdentifier=1.2.3.4\nCPS.1=http://example.com' "$host"
names='nameConstraints=permitted;DNS:shop.example,excluded;DNS:hr.shop.example,permitted;email:shop.example'
names+=',permitted;IP:10.0.0.0/255.0.0.0'
corporate cn-inside "$names" keyUsage=digitalSignature /CN=a.Shop.example/emailAddress=a@shop.example
corporate cn-outside "$names" keyUsage=digitalSignature /CN=workshop.example
corporate cn-excluded "$names" keyUsage=digitalSignature /CN=hr.shop.example
corporate cn-address "$names" keyUsage=digitalSignature /CN=192.0.2.1
corporate email-outside "$names" keyUsage=digitalSignature /CN=shop.example/emailAddress=a@workshop.example
corporate version1-below '' ''
corporate subject-constrained 'nameConstraints=critical,permitted;dirName:n\n[n]\nO=Shop' "$host"
cp middle.crt subject-constraining.pem

rm ca.pem intermediate.pem below.pem same-name.pem constrained.pem
cp ./*.pem ./*.p12 ./*.jks ca.crt constrained.crt "$out"
