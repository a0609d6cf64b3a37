#!/bin/sh
# Made the stores beside it, with OpenSSL 3.0 and the keytool of Java 17. Their keys protect nothing.
set -eu
rm -f ./*.pem ./*.p12 ./*.jks ./*.jceks
ec="-newkey ec -pkeyopt ec_paramgen_curve:P-256"
req() { n=$1; shift; openssl req -x509 -nodes -days 36500 -subj "/CN=$n" -keyout "$n.key" -out "$n.crt" "$@"; }
req ca $ec
req mid $ec -CA ca.crt -CAkey ca.key
req b $ec -CA mid.crt -CAkey mid.key -addext basicConstraints=CA:FALSE
req rsa -newkey rsa:2048 -CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE
cp ca.crt ca.pem

pem() { f=$1; shift; openssl "$@" -in b.key | cat - b.crt mid.crt > "$f"; }
pem sec1.pem ec
pem old.pem ec -aes128 -passout pass:key-secret
pem aes.pem pkcs8 -topk8 -v2 aes256 -passout pass:key-secret
pem 3des.pem pkcs8 -topk8 -v1 PBE-SHA1-3DES -passout pass:key-secret
pem slow.pem pkcs8 -topk8 -iter 5000001 -passout pass:key-secret
openssl rsa -traditional -in rsa.key | cat rsa.crt - > pkcs1.pem
cat b.key mid.crt b.crt > order.pem

cat ca.crt mid.crt > chain.crt
p12() { n=$1; shift; openssl pkcs12 -export -name "$n" -inkey "$n.key" -in "$n.crt" -certfile chain.crt -passout pass:store-secret "$@"; }
p12 b -out openssl.p12
p12 b -out legacy.p12 -legacy
p12 b -out slow.p12 -iter 5000001 -nomaciter -certpbe NONE
p12 rsa -out rsa.tmp

copy() { keytool -importkeystore -srcstorepass store-secret -deststorepass store-secret "$@"; }
trust() { keytool -importcert -noprompt -alias ca -file ca.crt -storepass store-secret "$@"; }
copy -srckeystore openssl.p12 -destkeystore both.p12
cp both.p12 two.p12
copy -srckeystore rsa.tmp -destkeystore two.p12
copy -srckeystore openssl.p12 -destkeystore both.jks -deststoretype JKS -srcalias b -destkeypass key-secret
copy -srckeystore two.p12 -destkeystore two.jks -deststoretype JKS
trust -keystore both.p12
trust -keystore both.jks
trust -keystore trust.p12
trust -keystore trust.jks -storetype JKS
trust -keystore trust.jceks -storetype JCEKS
rm ./*.key ./*.crt ./*.tmp
