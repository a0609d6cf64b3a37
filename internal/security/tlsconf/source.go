package tlsconf

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/support/security"
)

// storeSizeMax limits the size of a store. For comparison, all public CAs together take about 256 KiB.
const storeSizeMax = 16 << 20

// A source holds the unparsed contents and the passwords of a store. The zero value means that no store is configured.
type source struct {
	name                        string // configuration key and file name, for messages
	pem, forKeys, isFile        bool
	data, password, keyPassword security.Secret
	roundsMax                   int // replaces the constant of that name if it is not 0
}

func (s source) isSet() bool { return s.name != "" }

func (s source) equal(o source) bool {
	return s.name == o.name && s.sameContents(o)
}

// sameContents reports whether two stores are the same, even if their keys or paths differ.
func (s source) sameContents(o source) bool {
	return s.pem == o.pem && s.data.Reveal() == o.data.Reveal() &&
		s.password.Reveal() == o.password.Reveal() && s.keyPassword.Reveal() == o.keyPassword.Reveal()
}

// keySource reads the keystore settings and file. Its errors, and those of trustSource, match Kafka's
// DefaultSslEngineFactory.
func keySource(o Options) (source, error) {
	const typeKey, locationKey, passwordKey = "ssl.keystore.type", "ssl.keystore.location", "ssl.keystore.password"
	const keyKey, chainKey = "ssl.keystore.key", "ssl.keystore.certificate.chain"
	get := o.Config.String
	kind, location, password, key, chain := get(typeKey), get(locationKey), get(passwordKey), get(keyKey), get(chainKey)
	s := source{
		pem: strings.EqualFold(kind, "PEM"), forKeys: true,
		password: security.Hide(password), keyPassword: security.Hide(cmp.Or(get("ssl.key.password"), password)),
	}
	switch {
	case key != "" && !s.pem:
		return o.settingError(typeKey, "SSL private key can be specified only for PEM, but key store type is "+kind+".")
	case key != "" && chain == "":
		return o.settingError(chainKey, "SSL private key is specified, but certificate chain is not specified.")
	case key != "" && location != "":
		return o.settingError(locationKey, "Both SSL key store location and separate private key are specified.")
	case key == "" && chain != "":
		return o.settingError(keyKey, "SSL certificate chain is specified, but private key is not specified")
	case s.pem && password != "":
		return o.settingError(passwordKey, "SSL key store password cannot be specified with PEM format, only key password may be specified.")
	case location == "" && password != "":
		return o.settingError(locationKey, "SSL key store is not specified, but key store password is specified.")
	case location != "" && !s.pem && !o.Config.IsSet(passwordKey):
		return o.settingError(passwordKey, "SSL key store is specified, but key store password is not specified.")
	case key != "":
		s.name, s.data = o.Config.Name(keyKey), security.Hide(key+"\n"+chain)
		return s, nil
	}
	return s.withFile(o, typeKey, locationKey)
}

func trustSource(o Options) (source, error) {
	const typeKey, locationKey, passwordKey = "ssl.truststore.type", "ssl.truststore.location", "ssl.truststore.password"
	const certsKey = "ssl.truststore.certificates"
	get := o.Config.String
	kind, location, password, certs := get(typeKey), get(locationKey), get(passwordKey), get(certsKey)
	s := source{pem: strings.EqualFold(kind, "PEM"), password: security.Hide(password)}
	switch {
	case certs != "" && !s.pem:
		return o.settingError(typeKey, "SSL trust store certs can be specified only for PEM, but trust store type is "+kind+".")
	case certs != "" && location != "":
		return o.settingError(locationKey, "Both SSL trust store location and separate trust certificates are specified.")
	case s.pem && password != "":
		return o.settingError(passwordKey, "SSL trust store password cannot be specified for PEM format.")
	case location == "" && password != "":
		return o.settingError(locationKey, "SSL trust store is not specified, but trust store password is specified.")
	case certs != "":
		s.name, s.data = o.Config.Name(certsKey), security.Hide(certs)
		return s, nil
	}
	return s.withFile(o, typeKey, locationKey)
}

func (o Options) settingError(key, sentence string) (source, error) {
	return source{}, fmt.Errorf("%s: %s", o.Config.Name(key), sentence)
}

func (s source) withFile(o Options, typeKey, locationKey string) (source, error) {
	path := o.Config.String(locationKey)
	if path == "" {
		return source{}, nil
	}
	if kind := strings.ToUpper(o.Config.String(typeKey)); !s.pem && kind != "JKS" && kind != "PKCS12" {
		return source{}, invalidValue(o.Config, typeKey, "PEM, PKCS12 or JKS")
	}
	s.name = o.Config.Name(locationKey) + "=" + path
	s.isFile = true
	data, err := o.ReadFile(path)
	if err != nil && s.pem && s.forKeys {
		data, err = readKeyDirectory(o, path, err)
	}
	if err != nil {
		return source{}, fmt.Errorf("%s: %w", s.name, err)
	}
	if len(data) > storeSizeMax {
		return source{}, fmt.Errorf("%s: the file is larger than %d bytes", s.name, storeSizeMax)
	}
	s.data = security.Hide(string(data))
	return s, nil
}

// readKeyDirectory reads a PEM key store that is a directory with the files tls.key and tls.crt, which is how Kubernetes
// mounts a TLS Secret. If path is no such directory, it returns notAFile.
func readKeyDirectory(o Options, path string, notAFile error) ([]byte, error) {
	key, keyErr := o.ReadFile(filepath.Join(path, "tls.key"))
	chain, chainErr := o.ReadFile(filepath.Join(path, "tls.crt"))
	if keyErr != nil && chainErr != nil {
		return nil, notAFile
	}
	return slices.Concat(key, []byte("\n"), chain), cmp.Or(keyErr, chainErr)
}
