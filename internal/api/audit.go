package api

// audit logs a destructive operation or a change of settings with its caller. The node that carries it out calls audit, and not
// one that forwards the request, so that each operation has one line in the cluster.
func (s *Server) audit(r *Request, done string, args ...any) {
	s.Logger.Info(done, append(args, "by", r.Caller.Principal, "host", r.Caller.Addr)...)
}
