package scram

import (
	"cmp"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/support/security"
)

// A User is a user name with its credential for one mechanism.
type User struct {
	Name      string
	Mechanism Mechanism
	Credential
}

// FormatUser returns an argument for ParseUser that has the salted password, and not the password itself.
func FormatUser(m Mechanism, name string, password security.Secret) (string, error) {
	salt := NewSalt()
	salted, err := m.Salt(password, salt, IterationsMin)
	if err != nil {
		return "", err
	}
	encode := base64.StdEncoding.EncodeToString
	return fmt.Sprintf("%s=[name=%s,salt=%s,saltedpassword=%s]", m, name, encode(salt), encode(salted)), nil
}

// ParseUser parses an argument of kafka-storage format --add-scram, such as SCRAM-SHA-256=[name=alice,password=secret].
// As in Kafka, values may be quoted. Unlike in Kafka, a quoted value can contain commas. Errors never quote the input,
// because any part of it could belong to a password. (Kafka class ScramParser.)
func ParseUser(text string) (User, error) {
	name, list, _ := strings.Cut(strings.TrimSpace(text), "=[")
	m, known := ParseMechanism(name)
	list, closed := strings.CutSuffix(list, "]")
	if !known || !closed {
		return User{}, errors.New("want SCRAM-SHA-256=[name=...,password=...], or the same with SCRAM-SHA-512")
	}
	keys, values := []string{"name", "password", "saltedpassword", "salt", "iterations"}, map[string]string{}
	for i, item := range splitItems(list) {
		key, value, ok := strings.Cut(item, "=")
		if !ok || !slices.Contains(keys, key) {
			return User{}, fmt.Errorf("item %d: want key=value, with the value in double quotes if it has a comma; valid keys are %s", i+1, strings.Join(keys, ", "))
		}
		if len(value) >= 2 && value[0] == '"' && value[len(value)-1] == '"' {
			value = value[1 : len(value)-1]
		}
		values[key] = value
	}
	return m.user(values)
}

// splitItems splits a list of key=value at the commas, except within a value that is enclosed in double quotes.
func splitItems(list string) (items []string) {
	for parts := strings.Split(list, ","); len(parts) > 0; {
		n := 1
		if _, value, _ := strings.Cut(parts[0], "="); strings.HasPrefix(value, `"`) && !strings.HasSuffix(value[1:], `"`) {
			n = 2 + slices.IndexFunc(parts[1:], func(part string) bool { return strings.HasSuffix(part, `"`) }) // 1 if it is never closed
		}
		items, parts = append(items, strings.Join(parts[:n], ",")), parts[n:]
	}
	return items
}

func (m Mechanism) user(values map[string]string) (_ User, err error) {
	iterations, _ := strconv.Atoi(cmp.Or(values["iterations"], strconv.Itoa(IterationsMin)))
	salt, saltErr := base64.RawStdEncoding.DecodeString(strings.TrimRight(values["salt"], "="))
	salted, saltedErr := base64.RawStdEncoding.DecodeString(strings.TrimRight(values["saltedpassword"], "="))
	switch {
	case values["name"] == "":
		err = errors.New("want a name")
	case iterations < IterationsMin || iterations > IterationsMax:
		err = fmt.Errorf("iterations: want %d to %d", IterationsMin, IterationsMax)
	case saltErr != nil || saltedErr != nil:
		err = errors.New("salt and saltedpassword: want base64")
	case values["password"] != "":
		if len(salt) == 0 {
			salt = NewSalt()
		}
		salted, err = m.Salt(security.Hide(values["password"]), salt, iterations)
	case len(salt) == 0 || len(salted) == 0:
		err = errors.New("want a password, or salt and saltedpassword")
	}
	if err == nil {
		err = m.CheckSalted(salted, salt)
	}
	return User{values["name"], m, m.Credential(salted, salt, iterations)}, err
}

// NewSalt returns a random salt.
func NewSalt() []byte { return SaltOf([]byte(rand.Text())) }
