package human

import "testing"

func TestShellWord(t *testing.T) {
	for word, want := range map[string]string{
		"topic:a.b-0": "topic:a.b-0", "CN=a,O=b": "CN=a,O=b",
		"": "''", "=ls": "'=ls'", "a b": "'a b'", "*": "'*'", "a\n": "'a\n'", "it's": `'it'\''s'`,
	} {
		if got := ShellWord(word); got != want {
			t.Errorf("%q: got %q, want %q", word, got, want)
		}
	}
}
