package console

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"os"
	"runtime"
	"slices"
	"sync"
	"time"
)

// rememberedAgeMax is how long a remembered cookie can start sessions.
const rememberedAgeMax = 7 * 24 * time.Hour

// rememberedSignIns keeps the cookies that links have set in a file, so that they outlast the process. The file has only their
// digests. A user who can write the file could add a cookie, so it is ignored unless only its owner has access.
//
// A nil *rememberedSignIns remembers nothing.
type rememberedSignIns struct {
	path string
	mu   sync.Mutex // held while the file is rewritten
}

// signInTimes maps the digest of a cookie, in hexadecimal, to the time at which it was set.
type signInTimes map[string]time.Time

func rememberedKey(cookie string) string {
	d := digestOf(cookie)
	return hex.EncodeToString(d[:])
}

func (m *rememberedSignIns) has(cookie string) bool {
	return m != nil && !m.read()[rememberedKey(cookie)].IsZero()
}

// add remembers a cookie, and forgets the oldest one if there are too many.
func (m *rememberedSignIns) add(cookie string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	times := m.read()
	if len(times) >= maxSessions {
		delete(times, slices.MinFunc(slices.Collect(maps.Keys(times)), func(a, b string) int { return times[a].Compare(times[b]) }))
	}
	times[rememberedKey(cookie)] = time.Now().UTC()
	return m.write(times)
}

func (m *rememberedSignIns) remove(cookie string) error {
	if !m.has(cookie) {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	times := m.read()
	delete(times, rememberedKey(cookie))
	return m.write(times)
}

// read returns the entries that have not expired. A file that cannot be used has none, which only costs a new link.
func (m *rememberedSignIns) read() signInTimes {
	info, err := os.Lstat(m.path)
	if err != nil || !info.Mode().IsRegular() {
		return signInTimes{}
	}
	private := info.Mode().Perm()&0o077 == 0 || runtime.GOOS == "windows" // where a file inherits the ACL of its directory
	if !private {
		return signInTimes{}
	}
	var times signInTimes
	text, err := os.ReadFile(m.path)
	if err != nil || json.Unmarshal(text, &times) != nil || times == nil {
		return signInTimes{}
	}
	maps.DeleteFunc(times, func(_ string, set time.Time) bool { return time.Since(set) >= rememberedAgeMax })
	return times
}

// write replaces the file with a new one, so that no earlier permissions carry over. It does not sync, so a power loss can
// undo the latest sign-ins and sign-outs.
func (m *rememberedSignIns) write(times signInTimes) error {
	temporary := m.path + ".tmp" // only an interrupted write leaves one, and the earlier file is then still in place
	if err := os.Remove(temporary); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	f, err := os.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if err := errors.Join(json.NewEncoder(f).Encode(times), f.Close()); err != nil {
		return err
	}
	return os.Rename(temporary, m.path)
}
