package main

import (
	"io"
	"io/fs"
	"net/http"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/gregor-kafka/gregor/internal/client/testcluster"
)

// One user is denied one topic. No command that copies, renames, restores or restarts changes that, and neither does
// another port or a file.
func TestDeniedUserStaysDenied(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("the script needs Unix signals and file modes")
	}
	testscript.Run(t, testscript.Params{
		Files: []string{"testdata/denieduser.txtar"},
		Setup: func(env *testscript.Env) error {
			names := []string{"KAFKA", "CONTROLLER", "HTTP", "REGISTRY", "OTHER"}
			free, release, err := testcluster.ReserveAddresses(len(names))
			if err != nil {
				return err
			}
			env.Defer(release)
			for i, name := range names {
				env.Setenv(name, free[i])
			}
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){"listening": listening, "remotely": getRemotely, "closed": closedToOthers},
	})
}

// remotely ADDRESS PATH [USER:PASSWORD] prints the status and the body of a request that a proxy has passed on from another machine.
func getRemotely(ts *testscript.TestScript, _ bool, args []string) {
	r, err := http.NewRequest(http.MethodGet, "http://"+args[0]+args[1], nil)
	ts.Check(err)
	r.Close = true
	r.Header.Set("X-Forwarded-For", "192.0.2.1")
	r.Header.Set("X-Forwarded-Proto", "http")
	if len(args) > 2 {
		user, password, _ := strings.Cut(args[2], ":")
		r.SetBasicAuth(user, password)
	}
	response, err := http.DefaultClient.Do(r)
	ts.Check(err)
	defer response.Body.Close()
	_, err = io.Copy(ts.Stdout(), io.MultiReader(strings.NewReader(response.Status+"\n"), response.Body))
	ts.Check(err)
}

// closed DIR... fails if users outside the owner's group have any permission for a directory or for what it contains.
func closedToOthers(ts *testscript.TestScript, _ bool, args []string) {
	for _, dir := range args {
		files := 0
		ts.Check(filepath.WalkDir(ts.MkAbs(dir), func(path string, entry fs.DirEntry, err error) error {
			ts.Check(err)
			info, err := entry.Info()
			ts.Check(err)
			if info.Mode()&0o007 != 0 {
				ts.Fatalf("%s has the mode %v", path, info.Mode())
			}
			files++
			return nil
		}))
		if files < 2 {
			ts.Fatalf("%s is empty", dir)
		}
	}
}
