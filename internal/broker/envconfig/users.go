package envconfig

import (
	"cmp"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security/sasl"
	"github.com/gregor-kafka/gregor/internal/security/sasl/jaas"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

const (
	mechanismsKey   = "sasl.enabled.mechanisms"
	bitnamiJAASFile = "kafka_jaas.conf"
)

func (t *translation) saslListeners() []string {
	return slices.DeleteFunc(t.listenerNames(), func(name string) bool { return !t.protocolOf(name).SASL() })
}

// findJAASFile sets the key for the JAAS file in Bitnami's directories or in KAFKA_OPTS, so that errors name its source.
func (t *translation) findJAASFile(own imageVariables) {
	if len(t.saslListeners()) == 0 {
		return
	}
	if file := t.bitnamiFile(own, bitnamiJAASFile); file != "" {
		t.setDefault(sasl.JAASFileKey, file, file)
	}
	switch file := t.mountedPath(own, jaas.NewRuntime(own[jaas.OptionsVariable]).Path("java.security.auth.login.config")); {
	case file == "":
	case t.exists(file):
		t.setDefault(sasl.JAASFileKey, file, t.nameOf(jaas.OptionsVariable))
	default: // as in Kafka, startup fails only if a mechanism has no other JAAS entry
		t.warn(t.nameOf(jaas.OptionsVariable), "cannot find the JAAS file %s; all JAAS entries must come from other settings", file)
	}
}

// A user is a name and password from Bitnami's variables.
type user struct {
	name, password string
	source         string // the variable of the password
}

// configureBitnamiSASL creates the JAAS entries and SCRAM users for Bitnami's user and password variables. As in
// Bitnami's current images, there are no default passwords.
func (t *translation) configureBitnamiSASL(own imageVariables) {
	if !t.bitnami {
		return
	}
	clients := t.clientUsers(own)
	listeners := t.saslListeners()
	if len(listeners) == 0 {
		if len(clients) > 0 && !t.onlyController() {
			t.warn(clients[0].source, "clients need no password, because no listener uses SASL_PLAINTEXT or SASL_SSL")
		}
	} else {
		t.setDefault(mechanismsKey, "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512", "")
	}
	broker := t.nodeUser(own, "KAFKA_INTER_BROKER", "user")
	controller := t.nodeUser(own, "KAFKA_CONTROLLER", "controller_user")
	interBroker := strings.ToUpper(cmp.Or(t.value("inter.broker.listener.name"), t.value("security.inter.broker.protocol"), "PLAINTEXT"))
	for _, listener := range listeners {
		var self *user // the node authenticates as this user
		users := clients
		switch {
		case slices.Contains(t.controllerNames(), listener):
			self, users = &controller, nil
			if key := "sasl.mechanism.controller.protocol"; t.value(key) != "" {
				t.setDefault(listenerKey(listener, mechanismsKey), t.value(key), t.settings[key].Source)
			}
		case listener == interBroker && (broker.password != "" || t.hasOthers()):
			self = &broker
		}
		if t.bitnamiFile(own, bitnamiJAASFile) == "" {
			t.setJAAS(listener, self, users, t.value(sasl.JAASFileKey) != "")
		}
	}
	if len(listeners) > 0 || t.onlyController() { // a controller holds the users of the brokers' listeners
		for _, mechanism := range config.SplitList(cmp.Or(t.value(mechanismsKey), "SCRAM-SHA-256,SCRAM-SHA-512")) {
			t.addSCRAM(mechanism, clients...)
		}
		t.addSCRAM(t.value("sasl.mechanism.inter.broker.protocol"), broker)
		t.addSCRAM(t.value("sasl.mechanism.controller.protocol"), controller)
	}
}

// clientUsers reads the lists of users and passwords, whose items are separated by commas, semicolons or spaces.
func (t *translation) clientUsers(own imageVariables) (users []user) {
	split := func(text string) []string {
		return strings.FieldsFunc(text, func(c rune) bool { return strings.ContainsRune(",; \t\r\n", c) })
	}
	namesVariable, names := own.first("KAFKA_BROKER_USER", "KAFKA_CLIENT_USERS")
	passwordsVariable, passwords := own.first("KAFKA_BROKER_PASSWORD", "KAFKA_CLIENT_PASSWORDS")
	if names == "" && passwords == "" {
		return nil
	}
	source := t.nameOf(cmp.Or(passwordsVariable, "KAFKA_CLIENT_PASSWORDS"))
	nameList, passwordList := split(cmp.Or(names, "user")), split(passwords)
	if len(nameList) != len(passwordList) {
		t.fail(t.nameOf(cmp.Or(namesVariable, "KAFKA_CLIENT_USERS"))+", "+source, "%s and %s: want one password per user, separated by commas",
			human.Count(len(nameList), "user"), human.Count(len(passwordList), "password"))
		return nil
	}
	for i, name := range nameList {
		users = append(users, user{name, passwordList[i], source})
	}
	return users
}

func (t *translation) nodeUser(own imageVariables, prefix, defaultName string) user {
	return user{cmp.Or(own[prefix+"_USER"], defaultName), own[prefix+"_PASSWORD"], t.nameOf(prefix + "_PASSWORD")}
}

// setJAAS gives a listener an entry for each of its mechanisms that uses passwords and has none. self is nil if nodes
// do not connect to the listener. hasFile says whether a JAAS file can supply what the variables lack.
func (t *translation) setJAAS(listener string, self *user, users []user, hasFile bool) {
	for _, mechanism := range config.SplitList(cmp.Or(t.value(listenerKey(listener, mechanismsKey)), t.value(mechanismsKey))) {
		key := listenerKey(listener, strings.ToLower(mechanism)+".sasl.jaas.config")
		_, isSCRAM := scram.ParseMechanism(mechanism)
		if t.value(key) != "" || !isSCRAM && mechanism != "PLAIN" {
			continue
		}
		missing := ""
		if self != nil && self.password == "" {
			missing = self.source
		} else if self == nil && len(users) == 0 && (!isSCRAM || hasFile) {
			missing = "KAFKA_CLIENT_PASSWORDS"
		}
		if missing != "" {
			if !hasFile {
				t.fail(missing, "listener %s uses SASL, so this variable must be set; there is no default password", listener)
			}
			continue
		}
		entry, accepted := "org.apache.kafka.common.security.plain.PlainLoginModule required", users
		if isSCRAM {
			entry = "org.apache.kafka.common.security.scram.ScramLoginModule required"
		}
		if self != nil {
			entry += " username=" + quote(self.name) + " password=" + quote(self.password)
			accepted = append(slices.Clone(users), *self)
		}
		var sources []string
		for _, u := range accepted {
			sources = append(sources, u.source)
			if !isSCRAM {
				entry += " " + quote("user_"+u.name) + "=" + quote(u.password)
			}
		}
		t.set(key, entry+";", strings.Join(slices.Compact(sources), ", "))
	}
	if self == nil {
		return
	}
	if i := slices.IndexFunc(users, func(u user) bool { return u.name == self.name }); i >= 0 && self.password != "" && users[i].password != self.password {
		t.warn(users[i].source+", "+self.source, "user %s has two passwords; listener %s accepts only that of %s", self.name, listener, self.source)
	}
}

// quote returns a string in the syntax of JAAS.
func quote(text string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`).Replace(text) + `"`
}

// addSCRAM adds initial users, unless the mechanism is not one of SCRAM. It passes salted passwords, because the syntax
// of --add-scram has no way to escape a comma.
func (t *translation) addSCRAM(mechanism string, users ...user) {
	m, ok := scram.ParseMechanism(mechanism)
	for _, u := range users {
		if !ok || u.password == "" {
			continue
		}
		text, err := scram.FormatUser(m, u.name, security.Hide(u.password))
		if err != nil {
			t.fail(u.source, "%v", err)
			continue
		}
		t.AddSCRAM = append(t.AddSCRAM, text)
	}
}
