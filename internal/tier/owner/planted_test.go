package owner

import (
	"regexp"
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/planted"
)

func TestPlanted(t *testing.T) {
	planted.Find(t, []planted.Fault{
		{Name: "any place accepted", Changes: [][3]string{{"sample.go", "check(keys keyring) error {", "check(keys keyring) error {\n\tp.samples, p.expected = nil, false"}}},
		{Name: "folder not checked for each request", Changes: [][3]string{{"gate.go", "err != nil || !g.o.Folder", "true"}}},
		{Name: "replaced cluster continues", Changes: [][3]string{{"decide.go", "by uuid.UUID) error {", "by uuid.UUID) error {\n\treturn nil"}}},
		{Name: "running original ignored", Changes: [][3]string{{"decide.go", "return !p.Stopped &&", "return false &&"}}},
		{Name: "owner of another history ignored", Changes: [][3]string{{"decide.go", "lacks && p.Role == roleOwner", "false"}}},
		{Name: "plain text in an encrypted tier", Changes: [][3]string{{"decide.go", "errPlainText(url string) error {", "errPlainText(url string) error {\n\treturn nil"}}},
	}, regexp.MustCompile(`--- FAIL: Test\w+`), "-test.skip=TestPlanted")
}
