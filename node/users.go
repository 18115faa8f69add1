package node

import (
	"fmt"

	"baton/node/admin/adminapi"
	"baton/node/admin/events"
	"baton/node/auth"
	"baton/node/textfmt"
)

// userFile holds the users and permissions that were loaded from Config.Users.
type userFile struct {
	cfg       *Config
	events    *events.Ring
	auth      *auth.Authenticator // nil if authentication is disabled
	reloadErr events.ReloadError
}

func (f *userFile) load() (err error) {
	if f.cfg.Users == "" {
		return nil
	}
	if f.auth, err = auth.Open(f.cfg.Users, f.cfg.Logger); err != nil {
		return configError{fmt.Errorf("--users: %w", err)}
	}
	return nil
}

// reload reads the file again and reports whether the users have changed. If the file is invalid,
// the previous users stay in effect.
func (f *userFile) reload() bool {
	if f.auth == nil {
		return false
	}
	changed, err := f.auth.Reload()
	if f.reloadErr.Set(err) {
		f.events.Add(adminapi.KindUsers, 0, "cannot reload the users file; the previous users remain in effect: "+err.Error()).
			Error("users file reload failed; keeping the previous users", "cause", err)
	}
	if changed {
		u := f.auth.Users()
		f.events.Add(adminapi.KindUsers, 0, fmt.Sprintf("reloaded the users file (users: %d)", len(u.List)), "digest", u.Digest).
			Info("users file reloaded", "users", len(u.List))
	}
	return changed
}

// summary describes the users for Status.Settings. It is empty if authentication is disabled.
func (f *userFile) summary() string {
	if f.auth == nil {
		return ""
	}
	u := f.describe()
	return textfmt.Count(u.Count, "user") + " with digest " + u.Digest
}

// describe returns the value of Status.Users, which is nil if authentication is disabled.
func (f *userFile) describe() *adminapi.Users {
	if f.auth == nil {
		return nil
	}
	u := f.auth.Users()
	return &adminapi.Users{Digest: u.Digest, Count: len(u.List), Refused: f.auth.RefusedLogins(), Problem: f.reloadErr.Get(),
		Anonymous: u.AnonymousAccess()}
}
