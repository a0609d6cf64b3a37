package kerberos

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"strings"

	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

const defaultConfigFile = "/etc/krb5.conf"

// A krb5Conf holds the two settings of krb5.conf that gregor uses.
type krb5Conf struct {
	path         string
	defaultRealm string
	kdcs         map[string][]string // host:port by realm
}

// readConf reads krb5.conf. The system's file may be missing, but one that the user has named may not.
func (o Options) readConf() (krb5Conf, error) {
	c := krb5Conf{path: cmp.Or(o.ConfigFile, defaultConfigFile), kdcs: map[string][]string{}}
	data, err := o.ReadFile(c.path)
	if o.ConfigFile == "" && errors.Is(err, fs.ErrNotExist) {
		return c, nil
	}
	if err == nil {
		data, err = textfile.DecodeASCII(data)
	}
	if err != nil {
		return c, fmt.Errorf("reading the Kerberos configuration %s: %w", c.path, err)
	}
	c.parse(string(data))
	return c, nil
}

// parse skips every line that it does not need, including the directives include and includedir.
func (c *krb5Conf) parse(text string) {
	var section, realm string
	depth := 0
	for line := range strings.Lines(text) {
		key, value, _ := strings.Cut(line, "=")
		key = strings.TrimSpace(key)
		value, _, _ = strings.Cut(value, "#")
		switch words := strings.Fields(strings.ReplaceAll(value, `"`, "")); {
		case key == "" || key[0] == '#' || key[0] == ';':
		case key[0] == '[':
			section, _, _ = strings.Cut(strings.ToLower(key[1:]), "]")
			depth = 0
		case key[0] == '}':
			depth--
		case key[0] == '{':
			depth++
		case len(words) == 0 || words[0] == "{":
			if depth == 0 {
				realm = key
			}
			depth += min(len(words), 1)
		case section == "libdefaults" && key == "default_realm":
			c.defaultRealm = cmp.Or(c.defaultRealm, words[0])
		case section == "realms" && depth == 1 && key == "kdc":
			for _, address := range words {
				c.kdcs[realm] = append(c.kdcs[realm], withPort(strings.TrimPrefix(address, "tcp/")))
			}
		}
	}
}

func withPort(address string) string {
	if _, _, err := net.SplitHostPort(address); err == nil {
		return address
	}
	return net.JoinHostPort(strings.Trim(address, "[]"), "88")
}
