package envconfig

import (
	"slices"
	"strings"
	"unicode"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// reportUnknown reports the variables that set no key. The listeners must be known, because a typo may be in their names.
func (t *translation) reportUnknown() {
	for _, v := range t.unknown {
		if !t.rejectTypo(v.Source, v.Key) {
			t.warn(v.Source, "unknown variable, ignored%s", t.suggestion(v.Key))
		}
	}
}

// rejectTypo reports an error if an unknown variable is a misspelling of one for retention, durability or security. key
// is what the naming rule makes of it.
func (t *translation) rejectTypo(name, key string) (rejected bool) {
	listeners := config.ListenerNames{InUse: append(t.listenerNames(), t.httpsListenerNames()...), ProtocolMap: t.value(protocolsKey)}
	base, fromFile := strings.CutSuffix(key, ".file")
	typo, found := config.FindTypo(key, listeners)
	meant := t.variableOf(typo.Meant)
	if !found && fromFile {
		typo, found = config.FindTypo(base, listeners)
		meant = t.variableOf(typo.Meant) + "_FILE"
	}
	if !found {
		typo = config.Typo{}
		meant, found = meantOutsideKey(name)
	}
	if found {
		t.fail(name, "unknown variable %s", typo.Advice(meant))
	}
	return found
}

// rejectPrefixTypo is rejectTypo for a variable that does not start with KAFKA_.
func (t *translation) rejectPrefixTypo(name string) (rejected bool) {
	meant, found := meantOutsideKey(name)
	if found {
		t.fail(name, "unknown variable %s", config.Typo{}.Advice(meant))
	}
	return found
}

// meantOutsideKey finds the typos that package config cannot see: in the prefix before a guarded key, and in the images'
// own variables for TLS.
func meantOutsideKey(name string) (meant string, found bool) {
	for _, variable := range slices.Concat(bitnamiVariables(), commonVariables()) {
		isForTLS := strings.HasPrefix(variable, "KAFKA_SSL_") || strings.HasPrefix(variable, "KAFKA_TLS_")
		if isForTLS && differsByTypo(name, variable) {
			return variable, true
		}
	}
	for _, prefix := range []string{"KAFKA_", bitnamiPrefix} {
		for length := len(prefix) - 3; length <= min(len(prefix)+1, len(name)); length++ {
			rest := strings.NewReplacer(".", "_", "-", "_").Replace(strings.ToUpper(name[length:]))
			if differsByTypo(name[:length], prefix) && config.IsGuarded(keyOf(prefix+rest)) && name != prefix+rest {
				return prefix + rest, true
			}
		}
	}
	return "", false
}

// differsByTypo does not count a digit as a typo, because a shared file may have KAFKA1_ and KAFKA2_ for two nodes.
func differsByTypo(written, meant string) bool {
	return human.Typos(written, meant) <= 1 && !strings.ContainsFunc(written, unicode.IsDigit)
}
