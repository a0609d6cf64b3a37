package schemas

import (
	"fmt"
	"strings"
	"testing"
)

func TestFileWithoutClearType(t *testing.T) {
	for _, c := range []struct{ path, text, want string }{
		{"a.json", `{"type":"string"}`, "a.json: name the type"},
		{"a.json", "{\n\"type\":\"object\",}", "a.json: invalid JSON at line 2"},
		{"a.txt", `syntax = "proto3";`, "a.txt: name the type"},
	} {
		if _, err := FromText("s", c.path, c.text, ""); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s with %s: got %v, want %s", c.path, c.text, err, c.want)
		}
	}
}
