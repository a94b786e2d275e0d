package elliptic

// A curve that another process has asked for needs the parameters that only the asking fills in.
func init() { initonce.Do(initAll) }
