package human

import "testing"

func TestAppendJSONString(t *testing.T) {
	for text, want := range map[string]string{
		"":                    `""`,
		"é <😀>/":              `"é <😀>/"`,
		"\"\\\n\t\x1b":        `"\"\\\n\t\u001b"`,
		"a\x7fb\u009b\u202eé": `"a\u007fb\u009b\u202eé"`,
		"\xc2\xff\x9b":        "\"\ufffd\ufffd\ufffd\"",
	} {
		if got := string(AppendJSONString([]byte("\x7f"), []byte(text))); got != "\x7f"+want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
