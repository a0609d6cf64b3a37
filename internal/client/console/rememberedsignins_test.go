package console

import (
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"
)

func TestRememberedSignIns(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		path := filepath.Join(f.TempDir(), "sign-ins")
		f.open(func(o *Options) { o.SignInFile = path })
		options := f.console.options
		restart := func(file string, want int) {
			f.Helper()
			f.console.Close()
			options.SignInFile = file
			f.console = New(options)
			f.Cleanup(f.console.Close)
			var requests sync.WaitGroup
			for range 4 { // as from several tabs
				requests.Go(func() {
					if got := f.get("topics?format=json").status; got != want {
						f.Errorf("got status %d after a restart, want %d", got, want)
					}
				})
			}
			requests.Wait()
		}
		signIn := func() { f.cookie = f.get(f.link()).cookie() }
		restart(path, http.StatusOK)
		time.Sleep(2 * sessionAgeMax)
		f.page("topics")
		restart("", http.StatusUnauthorized)
		restart(path, http.StatusOK)

		text, err := os.ReadFile(path)
		f.must(err)
		if strings.Contains(string(text), f.cookie.Value) {
			f.Errorf("the file has the cookie: %s", text)
		}
		f.post("sign-out", nil).hasStatus(http.StatusSeeOther)
		f.get("topics?format=json").hasStatus(http.StatusUnauthorized)
		restart(path, http.StatusUnauthorized)

		signIn()
		time.Sleep(rememberedAgeMax)
		restart(path, http.StatusUnauthorized)

		signIn()
		replaced := f.cookie
		signIn()
		current := f.cookie
		f.cookie = replaced
		restart(path, http.StatusUnauthorized)
		f.cookie = current
		if runtime.GOOS != "windows" {
			f.must(os.Chmod(path, 0o666))
			restart(path, http.StatusUnauthorized)
		}
		f.must(os.WriteFile(path, []byte("null"), 0o600))
		restart(path, http.StatusUnauthorized)
		signIn()
		restart(path, http.StatusOK)
	})
}

func TestCredentialsAreNotRemembered(t *testing.T) {
	withRegistry(t, func(f *brokerFixture) {
		remembered := &rememberedSignIns{path: filepath.Join(f.TempDir(), "sign-ins")}
		f.console.remembered = remembered
		if remembered.has(f.signIn("admin").Value) {
			f.Error("a sign-in with a password is remembered")
		}
		f.cookie.Value = "from-before-authentication-was-required"
		f.must(remembered.add(f.cookie.Value))
		f.get("topics?format=json").hasStatus(http.StatusUnauthorized)
	})
}
