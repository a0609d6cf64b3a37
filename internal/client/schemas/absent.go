package schemas

import "errors"

type absentError struct{ error }

// Absent reports whether an error means that there is no such subject or version to delete. The status 404 alone may mean a wrong URL.
func Absent(err error) bool {
	const subjectNotFound, versionNotFound = 40401, 40402
	e, ok := errors.AsType[*Error](err)
	return ok && (e.Code == subjectNotFound || e.Code == versionNotFound) || errors.As(err, new(absentError))
}
