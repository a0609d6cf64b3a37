package operator

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"io/fs"
	"path"
	"strings"
	"sync"

	"github.com/gregor-kafka/gregor/internal/storage/remote"
)

// The names of the key pairs. An encrypted tier begins with the first, and may be rotated to the second.
const firstKey, secondKey, unrelatedKey = "first", "second", "unrelated"

// keyPairs returns the keys of all runs.
var keyPairs = sync.OnceValue(func() map[string]remote.KeyPair {
	pairs := map[string]remote.KeyPair{}
	for _, name := range []string{firstKey, secondKey, unrelatedKey} {
		key, err := rsa.GenerateKey(rand.Reader, 2048)
		must(err)
		pairs[name] = remote.KeyPair{Public: &key.PublicKey, Private: key}
	}
	return pairs
})

// readKeyFile serves the files NAME.public and NAME.private.
func readKeyFile(name string) ([]byte, error) {
	pair, exists := keyPairs()[stem(path.Base(name))]
	if !exists {
		return nil, fs.ErrNotExist
	}
	if path.Ext(name) == ".public" {
		der, err := x509.MarshalPKIXPublicKey(pair.Public)
		return pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}), err
	}
	der, err := x509.MarshalPKCS8PrivateKey(pair.Private)
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), err
}

// keySettings configures key pairs, of which the first one encrypts.
func keySettings(names ...string) []string {
	list := []string{
		"rsm.config.encryption.enabled=true", "rsm.config.encryption.key.pair.id=" + names[0],
		"rsm.config.encryption.key.pairs=" + strings.Join(names, ","),
	}
	for _, name := range names {
		list = append(list, keyFiles(name, name)...)
	}
	return list
}

func keyFiles(id, name string) []string {
	key := "rsm.config.encryption.key.pairs." + id
	return []string{key + ".public.key.file=/" + name + ".public", key + ".private.key.file=/" + name + ".private"}
}

// breakKeys starts brokers without encryption, with another key under the same ID, or without the key of the old segments.
func (r *run) breakKeys() {
	r.misconfigure(pick(r.rng, [][]string{{"rsm.config.encryption.enabled=false"}, keyFiles(firstKey, unrelatedKey), keySettings(secondKey)})...)
}

// rotateKeys is "Rotate the encryption key". The operator may activate the new key before all brokers have it.
func (r *run) rotateKeys() {
	steps := [][]string{keySettings(firstKey, secondKey), keySettings(secondKey, firstKey)}
	for _, settings := range steps[r.rng.IntN(2):] {
		for _, n := range shuffled(r.rng, r.brokers) {
			r.takeDown(n)
			n.edits = append(n.edits, settings...)
			start(n)
			r.wait(mistakeTime / 4)
		}
	}
}
