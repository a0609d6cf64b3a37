package memlimit

import (
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
)

// A mount is a place where a control group hierarchy is visible.
type mount struct {
	v1    bool
	group string // the control group that appears at dir
	dir   string
}

// usualMounts are searched in addition to those in /proc/self/mountinfo, because sandboxes do not always list theirs.
func usualMounts(controller string) []mount {
	return []mount{{false, "/", "/sys/fs/cgroup"}, {true, "/", "/sys/fs/cgroup/" + controller}}
}

// unlimited is a lower bound of the values that cgroup v1 shows for "no limit", which depend on the page size.
const unlimited = 1 << 62

// cgroupLimit returns the lowest memory limit of the process's control group and of its visible ancestors, in
// cgroup v1 or v2. It returns 0 if there is no limit. root is the root of the file system.
func cgroupLimit(root fs.FS, mounts []mount) int64 {
	// Above memory.high the kernel throttles the process, which is no better for a broker than being killed.
	return controllerLimit(root, mounts, "memory", []string{"memory.limit_in_bytes"}, []string{"memory.max", "memory.high"})
}

// mountsOf returns the places that can have the limits of a controller.
func mountsOf(root fs.FS, controller string) (mounts []mount) {
	for _, m := range append(parseMounts(read(root, "/proc/self/mountinfo"), controller), usualMounts(controller)...) {
		if !slices.Contains(mounts, m) {
			mounts = append(mounts, m)
		}
	}
	return mounts
}

// controllerLimit is cgroupLimit for the given files of any controller.
func controllerLimit(root fs.FS, mounts []mount, controller string, filesV1, filesV2 []string) (limit int64) {
	groupV1, groupV2 := ownGroups(read(root, "/proc/self/cgroup"), controller)
	for _, m := range mounts {
		group, files := groupV2, filesV2
		if m.v1 {
			group, files = groupV1, filesV1
		}
		for dir := m.dirOf(group); ; dir = path.Dir(dir) {
			for _, name := range files {
				limit = lower(limit, parseLimit(read(root, path.Join(dir, name))))
			}
			if len(dir) <= len(m.dir) {
				break
			}
		}
	}
	return limit
}

// dirOf returns the directory of a control group, or the top of the mount if the group is not below it.
func (m mount) dirOf(group string) string {
	rest, below := strings.CutPrefix(group+"/", strings.TrimSuffix(m.group, "/")+"/")
	if !below || slices.Contains(strings.Split(rest, "/"), "..") {
		return m.dir
	}
	return path.Join(m.dir, rest)
}

// ownGroups parses /proc/self/cgroup. It returns the group in a controller's v1 hierarchy and the group in the v2 hierarchy.
func ownGroups(text, controller string) (v1, v2 string) {
	for line := range strings.SplitSeq(text, "\n") {
		switch f := strings.SplitN(line, ":", 3); {
		case len(f) < 3:
		case f[1] == "":
			v2 = f[2]
		case slices.Contains(strings.Split(f[1], ","), controller):
			v1 = f[2]
		}
	}
	return v1, v2
}

// parseMounts returns the mounts in /proc/self/mountinfo that can have the limits of a controller.
func parseMounts(text, controller string) (mounts []mount) {
	unescape := strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace
	for line := range strings.SplitSeq(text, "\n") {
		before, after, _ := strings.Cut(line, " - ")
		place, kind := strings.Fields(before), strings.Fields(after)
		if len(place) < 5 || len(kind) < 3 {
			continue
		}
		v1 := kind[0] == "cgroup" && slices.Contains(strings.Split(kind[2], ","), controller)
		if v1 || kind[0] == "cgroup2" {
			mounts = append(mounts, mount{v1, unescape(place[3]), path.Clean(unescape(place[4]))})
		}
	}
	return mounts
}

// parseLimit returns 0 for "max" and for a file that is missing.
func parseLimit(text string) int64 {
	limit, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	if err != nil || limit < 0 || limit >= unlimited {
		return 0
	}
	return limit
}

// read returns the text of a file, or "" if it cannot be read.
func read(root fs.FS, name string) string {
	text, _ := fs.ReadFile(root, strings.TrimPrefix(name, "/"))
	return string(text)
}
