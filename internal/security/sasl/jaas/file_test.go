package jaas

import (
	"fmt"
	"strings"
	"testing"
)

const sample = `// Users
KafkaServer {
    a.Plain required
    username="admin" /* inline */ password="p;{}//q"
    user_jörg="sécret";
    a.Kerberos optional principal=*;
};
client.KafkaServer { a.Plain required; };
`

func TestParseFile(t *testing.T) {
	wide := []byte{0xff, 0xfe}
	var latin1 []byte
	for _, r := range sample {
		wide, latin1 = append(wide, byte(r), 0), append(latin1, byte(r))
	}
	if _, err := ParseFile("f", latin1); err == nil || !strings.Contains(err.Error(), "not in UTF-8") {
		t.Errorf("Latin-1: %v", err)
	}
	for _, text := range []string{
		sample, "\ufeff" + sample, string(wide), strings.ReplaceAll(sample, "\n", "\r\n"), strings.ReplaceAll(sample, "\n", "\r"),
		strings.ReplaceAll(sample, " ", "\u00a0"), strings.ReplaceAll(sample, "};", "}"), strings.Replace(sample, "//", "#", 1),
	} {
		f, err := ParseFile("f", []byte(text))
		if err != nil {
			t.Fatalf("%q: %v", text, err)
		}
		var got []string
		for _, e := range append(f["KafkaServer"], f["client.KafkaServer"]...) {
			got = append(got, fmt.Sprint(e.Position, " ", e.Module, " ", e.WithPrefix("")))
		}
		const want = "[f:3 a.Plain map[password:p;{}//q user_jörg:sécret username:admin] f:6 a.Kerberos map[principal:*] f:8 a.Plain map[]]"
		if fmt.Sprint(got) != want {
			t.Errorf("%q: got %s", text, got)
		}
	}
}

func TestFileErrors(t *testing.T) {
	for text, want := range map[string]string{
		"M required p=\"secret\";":                    "f:1: want a section",
		"S {\nM required p=\"secret\"\n};":            "f:3: want key=\"value\", or a semicolon",
		"S {\nM required p=secret@x;\n};":             "f:2: want key=",
		"S {\nM required p=1secret;\n};":              "f:2: want a value in double quotes",
		"S {\nM required p=“secret”;\n};":             "f:2: the value is in typographic quotes",
		"S {\nM required p=\"secret;\n};":             "f:2: the value has no closing quote",
		"S {\nM required u=\"a\";\np=\"secret\";\n};": "f:3: want a login module followed by",
		"S {\nM required;\n\n":                        "f:2: want a login module, or",
		"S {\nM required p=a#secret;\n};":             "f:2: want key=",
		"S {};\nS {};":                                `f:2: the section "S" appears twice`,
	} {
		if _, err := ParseFile("f", []byte(text)); err == nil || !strings.HasPrefix(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}

func TestRuntimePath(t *testing.T) {
	for options, want := range map[string]string{
		"-Xmx1G -Dk=/old\n-Dk=/a=b -javaagent:x=y": "/a=b",
		"-Dk==/a":                    "/a",
		"-Dk=file:///a%20b":          "/a b",
		"-Dk=file:a":                 "a",
		`-Dk="/a b" -Dl=c`:           "/a b",
		`"-Dl=c -Dk=/a"`:             "/a",
		`-Dl=it's -Dk=${d}/a -Dd=/d`: "/d/a",
		`"" ' -Dkk=a`:                "",
	} {
		if got := NewRuntime(options).Path("k"); got != want {
			t.Errorf("%s: got %q, want %q", options, got, want)
		}
	}
}

func FuzzFile(f *testing.F) {
	f.Add(sample)
	f.Fuzz(func(t *testing.T, text string) {
		if _, err := ParseFile("f", []byte(text)); err != nil && !strings.HasPrefix(err.Error(), "f:") {
			t.Errorf("the error does not name the file: %v", err)
		}
	})
}
