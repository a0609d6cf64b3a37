package config

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/gregor-kafka/gregor/vfs"
)

// savedForms returns text, which must fit into Latin-1, as different programs save it.
func savedForms(text string) []string {
	var little, big, latin1 []byte
	for _, c := range utf16.Encode([]rune("\ufeff" + strings.ReplaceAll(text, "\n", "\r\n"))) {
		little, big = append(little, byte(c), byte(c>>8)), append(big, byte(c>>8), byte(c))
	}
	for _, c := range text {
		latin1 = append(latin1, byte(c))
	}
	return []string{text, "\ufeff" + text, strings.ReplaceAll(text, "\n", "\r"), string(little), string(big), string(latin1)}
}

// loadWithDirs loads text on a file system that has the given log directories.
func loadWithDirs(t *testing.T, text string, dirs ...string) (*Broker, *Report) {
	t.Helper()
	mem := vfs.NewMem()
	for _, dir := range dirs {
		if err := vfs.MkdirAll(mem, filepath.Join(dir, "meta.properties"), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	return Load(Input{Text: strings.NewReader(text), Source: "f", Defaults: NodeDefaults(), FS: mem})
}

func TestEverySavedFormGivesTheSameConfiguration(t *testing.T) {
	for _, text := range savedForms("log.dirs=données,\\\n  b\n# é\nbroker.rack=Zürich\n") {
		b, r := loadWithDirs(t, text)
		if !slices.Equal(b.LogDirs(), []string{"données", "b"}) || b.String("broker.rack") != "Zürich" || r.Err() != nil || r.Summary(SeverityWarning) != nil {
			t.Errorf("%q: got %q, %q, %v", text, b.LogDirs(), b.String("broker.rack"), r.Problems())
		}
	}
	for _, text := range savedForms("security.protocol=SSL\nssl.key.password=pässword\n") {
		c, err := ParseClient(strings.NewReader(text), "f")
		if protocol, _ := c.Get("security.protocol"); protocol != "SSL" || c.String("ssl.key.password") != "pässword" || err != nil {
			t.Errorf("client, %q: got %q, %v", text, protocol, err)
		}
	}
}

func TestProvidersReadEverySavedForm(t *testing.T) {
	dir := t.TempDir()
	for _, text := range savedForms("a=pä\n") {
		if err := os.WriteFile(filepath.Join(dir, "f"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := mustParse(t, threeProviders+"ssl.key.password=${file:"+dir+"/f:a}").String("ssl.key.password"); got != "pä" {
			t.Errorf("%q: got %q", text, got)
		}
		whole := "${dir:" + dir + ":f}"
		b, r := loadWithDirs(t, threeProviders+"ssl.key.password="+whole)
		if text != "a=p\xe4\n" {
			if got := b.String("ssl.key.password"); got != "a=pä" || r.Err() != nil {
				t.Errorf("%q as a whole: got %q, %v", text, got, r.Err())
			}
			continue
		}
		// Only a properties file may be in Latin-1, but the token key may be any bytes.
		if !strings.Contains(fmt.Sprint(r.Err()), whole+": line 1: the text is not in UTF-8") {
			t.Errorf("Latin-1 as a whole: %v", r.Err())
		}
		if got := mustParse(t, threeProviders+"delegation.token.secret.key="+whole).TokenKey(); got != "a=p\xe4" {
			t.Errorf("token key: got %q", got)
		}
	}
}

// Kafka and earlier releases read a UTF-8 file as ISO-8859-1.
func TestStateOfTheLatin1ReadingIsKept(t *testing.T) {
	b, r := loadWithDirs(t, "log.dirs=é1,é2\ncordoned.log.dirs=é1\nmetadata.log.dir=ü\ndelegation.token.secret.key=é", "Ã©1", "é1", "Ã¼")
	got := fmt.Sprint(b.LogDirs(), b.CordonedDirs(), " ", b.String("metadata.log.dir"), " ", b.TokenKey(), " ", r.Err())
	if want := "[Ã©1 é2] [Ã©1] Ã¼ Ã© <nil>"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if got := strings.Join(r.Summary(SeverityWarning), "\n"); !strings.Contains(got, "f:1: log.dirs: using Ã©1 instead of é1") {
		t.Errorf("warnings: %s", got)
	}

	secrets := filepath.Join(t.TempDir(), "é")
	if err := os.WriteFile(secrets, []byte("a=ü"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := mustParse(t, threeProviders+"delegation.token.secret.key=${file:"+secrets+":a}").TokenKey(); got != "Ã¼" {
		t.Errorf("token key from a provider: %q", got)
	}
}

func TestAmbiguousValues(t *testing.T) {
	f := func(text string, severity Severity, want string, dirs ...string) {
		t.Helper()
		_, r := loadWithDirs(t, text, dirs...)
		got := slices.DeleteFunc(r.Problems(), func(p Problem) bool { return p.Severity == SeverityInfo })
		if want == "" && len(got) == 0 {
			return
		}
		if len(got) != 1 || got[0].Severity != severity || got[0].Line != 1 || !strings.Contains(got[0].Err.Error(), want) || strings.Contains(got[0].Err.Error(), "hush") {
			t.Errorf("%q: got %v, want one %s with %q and no secret", text, got, severity, want)
		}
	}
	for value, cause := range map[string]string{
		`"x"`: "quotes", `'x'`: "quotes", `“x”`: "quotes", `"a,b"`: "quotes", `a, "b"`: "quotes", "x # comment": "comment", "#x": "comment",
		"~/x": "home directory", "a,~": "home directory", "$HOME/x": "variables", "/${a}": "variables", `C:\kafka`: "backslash", "x\u00a0": "invisible",
	} {
		f("log.dirs="+value, SeverityError, cause)
	}
	f("metadata.log.dir=~/x", SeverityError, "home directory")
	f("log.dirs=a,~/x", SeverityError, "home directory", "a")
	f("log.dirs=a,~/x", SeverityWarning, "using the existing directory", "~/x")
	f("log.dirs=x # comment", SeverityWarning, "using the existing directory", "x # comment")
	f(`log.dirs=a#1,b \#2,./~,c\\d,\u00e9,it's`, "", "")
	f("num.partitions=3 # three", SeverityError, "comment")
	f(`listeners="PLAINTEXT://:1"`, SeverityError, "quotes")
	f("broker.rack=a # comment", SeverityWarning, "comment")
	f("ssl.keystore.location=~/x", SeverityWarning, "home directory")
	f(`ssl.key.password="hush"`, SeverityWarning, "quotes")
	f("ssl.key.password=hush # comment", SeverityWarning, "comment")
	f("ssl.key.password=hushä", SeverityWarning, "outside ASCII")
	f(`ssl.key.password=hush\user`, SeverityError, "backslash")
	f("ssl.key.password=#hush", "", "")
	f(`sasl.jaas.config=M required password="a #hush";`, "", "")
	f("\ufefflog.dirs=mine", SeverityWarning, "./gregor-data has", "gregor-data")
	f("\ufefflog.dirs=mine", "", "", "gregor-data", "mine")
	f("\x00\x00", SeverityError, "binary")
	f("a\x00=\x00", SeverityError, "UTF-16 without a byte order mark")
}

func TestAmbiguousClientValues(t *testing.T) {
	f := func(text, wantErr, wantHint string) {
		t.Helper()
		c, err := ParseClient(strings.NewReader(text), "f")
		if got := fmt.Sprint(err, c.Hints()); !strings.Contains(fmt.Sprint(err), wantErr) || !strings.Contains(fmt.Sprint(c.Hints()), wantHint) || strings.Contains(got, "hush") {
			t.Errorf("%q: got %s", text, got)
		}
	}
	f(`security.protocol="SSL"`, `f:1: security.protocol="SSL": the quotes`, "")
	f("security.protocl=SSL\nacks=all", "<nil>", "[f:1: unknown configuration key security.protocl (did you mean security.protocol?)]")
	f("sasl.mechanism=PLAIN # simple", "comment", "")
	f("ssl.truststore.location=~/ca.pem", "home directory", "")
	f("security.protocol=PLAINTEXT\nssl.truststore.location=~/ca.pem", "<nil>", "[]")
	f(`ssl.key.password="hush"`, "<nil>", "f:1: ssl.key.password: the quotes")
	f(`sasl.jaas.config=M required password="hushä";`, "<nil>", "outside ASCII")
}

func TestLoadReportsEveryProblemOnce(t *testing.T) {
	_, r := loadWithDirs(t, `num.partitions=1
log.roll.ms=0
broker.rack=\u1
listeners=PLAINTEXT://a
node.id=x
advertised.listeners=a:1
num.partitions=2
super.users=alice
authorizer.class.name=a.B
log.dirs=a,./a
num.partitons=1
num.io.threads=8
config.providers=vault,
ssl.key.password=${vault:a}
`)
	var got []string
	for _, p := range r.Problems() {
		got = append(got, fmt.Sprint(p.Line, " ", p.Severity))
	}
	want := "1 info,2 error,3 error,4 error,5 error,6 error,8 error,9 error,10 error,11 warning,12 info,13 error"
	if strings.Join(got, ",") != want {
		t.Errorf("got %v\nwant %s", r.Problems(), want)
	}
}
