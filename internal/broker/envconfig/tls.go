package envconfig

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"
)

// readSecretsDir applies the variables that name files in /etc/kafka/secrets: the stores, and the files with their
// passwords.
func (t *translation) readSecretsDir(own imageVariables) {
	// The images apply the variables only under this condition, and then override the keys' own variables.
	applies := strings.Contains(t.value(advertisedKey), "SSL://")
	for _, v := range [][2]string{
		{"KAFKA_SSL_KEYSTORE_FILENAME", "ssl.keystore.location"}, {"KAFKA_SSL_KEYSTORE_CREDENTIALS", "ssl.keystore.password"},
		{"KAFKA_SSL_KEY_CREDENTIALS", "ssl.key.password"},
		{"KAFKA_SSL_TRUSTSTORE_FILENAME", "ssl.truststore.location"}, {"KAFKA_SSL_TRUSTSTORE_CREDENTIALS", "ssl.truststore.password"},
	} {
		name, key := v[0], v[1]
		if own[name] == "" {
			continue
		}
		if !t.usesTLS() && len(t.httpsListenerNames()) == 0 {
			t.warn(name, "no effect, because no listener uses SSL or SASL_SSL")
			continue
		}
		file := path.Join(secretsDir, own[name])
		if path.IsAbs(own[name]) && !t.exists(file) {
			file = own[name]
		}
		value, direct := file, t.value(key)
		if !t.exists(file) { // the message leaves out the name of a credentials file, where users sometimes put the password
			what := "the file that it names"
			if strings.HasSuffix(name, "_FILENAME") {
				what = path.Base(file)
			}
			report := t.fail
			if direct != "" || strings.Contains(key, "truststore") && cmp.Or(t.value("ssl.client.auth"), "none") == "none" {
				report = t.warn
			}
			report(name, "cannot find %s in %s", what, secretsDir)
			continue
		}
		if strings.HasSuffix(name, "_CREDENTIALS") {
			var err error
			if value, err = t.readSecret(file); err != nil {
				t.fail(name, "%v", err)
				continue
			}
		}
		if other := t.settings[key].Source; other != "" && direct != value {
			winner := other
			if applies {
				winner = name
			}
			t.warn(name+", "+other, "these variables set %s to different values; using %s", key, winner)
		}
		if direct == "" || applies {
			t.set(key, value, name)
		}
	}
}

// bitnamiFile returns the path of a file in one of Bitnami's configuration directories, or "".
func (t *translation) bitnamiFile(own imageVariables, name string) string {
	for _, dir := range []string{cmp.Or(own["KAFKA_MOUNTED_CONF_DIR"], bitnamiMountedDir), bitnamiConfigDir} {
		if file := path.Join(dir, name); t.exists(file) {
			return file
		}
	}
	return ""
}

// mountedPath returns the place of a file that Bitnami's image would have copied to its configuration directory. It
// returns any other path unchanged.
func (t *translation) mountedPath(own imageVariables, file string) string {
	if name, ok := strings.CutPrefix(file, bitnamiConfigDir+"/"); ok {
		return cmp.Or(t.bitnamiFile(own, name), file)
	}
	return file
}

// configureBitnamiTLS sets the keys for the certificates in Bitnami's directories.
func (t *translation) configureBitnamiTLS(own imageVariables) {
	for _, key := range []string{"ssl.keystore.location", "ssl.truststore.location"} {
		if file := t.mountedPath(own, t.value(key)); file != t.value(key) {
			t.set(key, file, t.settings[key].Source)
		}
	}
	const typeName, passwordName, trustName = "KAFKA_TLS_TYPE", "KAFKA_CERTIFICATE_PASSWORD", "KAFKA_TLS_TRUSTSTORE_FILE"
	if name, _ := own.first(typeName, passwordName, trustName, "KAFKA_TLS_CLIENT_AUTH"); name != "" && !t.usesTLS() {
		t.warn(t.nameOf(name), "no effect, because no listener uses SSL or SASL_SSL")
	}
	if !t.bitnami || !t.usesTLS() || t.fileWins {
		return
	}
	kind := strings.ToUpper(cmp.Or(own[typeName], "JKS"))
	if kind != "JKS" && kind != "PEM" {
		t.fail(typeName, "%q: want JKS or PEM", own[typeName])
		return
	}
	sourceOf := func(name string) string {
		if own[name] == "" {
			return ""
		}
		return t.nameOf(name)
	}
	t.setDefault("ssl.client.auth", cmp.Or(own["KAFKA_TLS_CLIENT_AUTH"], "required"), sourceOf("KAFKA_TLS_CLIENT_AUTH"))
	t.setClientAuthOfListeners(own)

	// use sets a key to the path or, for PEM, to the contents of a file.
	use := func(key, file, name, source string) {
		if file = cmp.Or(file, t.bitnamiFile(own, "certs/"+name)); file == "" {
			t.fail(typeName, "a listener uses TLS with %s files, but %s is neither in %s/certs nor in %s/certs", kind, name, bitnamiMountedDir, bitnamiConfigDir)
			return
		}
		value := file
		if kind == "PEM" {
			var err error
			if value, err = t.readSecret(file); err != nil {
				t.fail(cmp.Or(source, typeName), "%v", err)
			}
		}
		t.set(key, value, cmp.Or(source, file))
	}
	password := func(key string) {
		if own[passwordName] != "" {
			t.setDefault(key, own[passwordName], t.nameOf(passwordName))
		}
	}
	password("ssl.key.password")
	if !t.isSetForAnyListener("ssl.keystore.location", "ssl.keystore.key") {
		t.setDefault("ssl.keystore.type", kind, sourceOf(typeName))
		if kind == "PEM" {
			use("ssl.keystore.key", "", "kafka.keystore.key", "")
			use("ssl.keystore.certificate.chain", "", "kafka.keystore.pem", "")
		} else {
			use("ssl.keystore.location", "", "kafka.keystore.jks", "")
		}
	}
	if !t.isSetForAnyListener("ssl.truststore.location", "ssl.truststore.certificates") {
		t.setDefault("ssl.truststore.type", kind, sourceOf(typeName))
		if kind == "PEM" {
			use("ssl.truststore.certificates", own[trustName], "kafka.truststore.pem", sourceOf(trustName))
		} else {
			use("ssl.truststore.location", own[trustName], "kafka.truststore.jks", sourceOf(trustName))
		}
	}
	if kind == "JKS" {
		password("ssl.keystore.password")
		password("ssl.truststore.password")
	}
}

// isSetForAnyListener reports whether one of the keys is set, with or without the prefix of a listener.
func (t *translation) isSetForAnyListener(keys ...string) bool {
	return slices.ContainsFunc(keys, func(key string) bool {
		return t.value(key) != "" || slices.ContainsFunc(t.listenerNames(), func(name string) bool { return t.value(listenerKey(name, key)) != "" })
	})
}

func listenerKey(listener, key string) string {
	return listenerPrefix + strings.ToLower(listener) + "." + key
}

// setClientAuthOfListeners applies KAFKA_TLS_NAME_CLIENT_AUTH.
func (t *translation) setClientAuthOfListeners(own imageVariables) {
	for _, name := range slices.Sorted(maps.Keys(own)) {
		rest, isTLS := strings.CutPrefix(name, "KAFKA_TLS_")
		listener, isAuth := strings.CutSuffix(rest, "_CLIENT_AUTH")
		switch {
		case !isTLS || !isAuth || own[name] == "":
		case slices.Contains(t.listenerNames(), listener):
			t.setDefault(listenerKey(listener, "ssl.client.auth"), own[name], name)
		default:
			t.warn(name, "no effect, because it names none of the listeners %s", strings.Join(t.listenerNames(), ", "))
		}
	}
}
