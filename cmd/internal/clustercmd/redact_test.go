package clustercmd

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"baton/node/admin/audit"
	"baton/node/adminapi"
	"baton/node/adminapi/history"
	"baton/node/health"
)

func TestRedactLogLine(t *testing.T) {
	const secret = `SECRET "quoted" reason=SECRET,"error":"SECRET\`
	var out bytes.Buffer
	for _, log := range []*slog.Logger{slog.New(slog.NewTextHandler(&out, nil)), slog.New(slog.NewJSONHandler(&out, nil))} {
		log.Warn("messages dead-lettered", "cause", secret, "destination", "KEPT")
		log.Warn("client rejected", "remote", "KEPT", "cause", "SECRET")
		log.Warn("authentication failed", "login", secret, "reason", "KEPT")
		log.Warn("users file reload failed; keeping the previous users", "node", "KEPT", "cause", secret)
		auditLog := audit.Open(t.TempDir(), "n1", log)
		auditLog.LogOnly(adminapi.AuditEntry{User: "KEPT", Details: "orders selector=" + secret, Outcome: secret})
		auditLog.LogOnly(adminapi.AuditEntry{User: "KEPT", Details: "orders limit=100&text=" + secret})
		auditLog.LogOnly(adminapi.AuditEntry{User: "KEPT", Details: "access_token=" + secret})
		auditLog.LogOnly(adminapi.AuditEntry{Details: "join=KEPT&leave=n3&force=true"})
		auditLog.Close()
		log.Warn("any wording", "destination", "KEPT", "cause", secret)
		log.Warn("cannot accept client connection", "error", "KEPT")
		log.Warn("follower disconnected", "error", "KEPT")
	}
	for line := range strings.Lines(out.String()) {
		assert.Contains(t, redactLogLine(line), "KEPT")
		for end := range len(line) { // a node truncates long lines
			assert.NotContains(t, redactLogLine(line[:end]), "SECRET")
		}
	}
}

func TestRedactStatusAndEvents(t *testing.T) {
	status := adminapi.Status{
		History: adminapi.History{Symptoms: []adminapi.Symptom{
			{Kind: string(health.DeadLettering), Details: "SECRET"},
			{Kind: string(health.DiskSlow), Details: "KEPT"},
		}},
		Halt:       &adminapi.Halt{Contents: []adminapi.HaltRecord{{Details: "selector=SECRET"}}},
		Users:      &adminapi.Users{Problem: "line 3: SECRET"},
		ConfigFile: &adminapi.ConfigFile{Problem: "line 3: SECRET"},
	}
	redactStatus(&status)
	episodes := []history.Episode{
		{Kind: health.DeadLettering, Cause: "SECRET", LastCause: "SECRET"},
		{Kind: health.TopicDropping, Cause: "SECRET"},
		{Kind: health.Configuration, Cause: "line 3: SECRET"},
		{Kind: health.DiskSlow, Cause: "slow"},
	}
	redactEpisodes(episodes)
	assert.Equal(t, "slow", episodes[3].Cause)
	text, err := json.Marshal([]any{
		status,
		episodes,
		redactEvent(adminapi.Event{Kind: adminapi.KindUsers, Text: "cannot reload the users file: SECRET"}),
		redactEvent(adminapi.Event{Kind: adminapi.KindConfigInvalid, Text: "line 3: SECRET"}),
	})
	assert.NoError(t, err)
	assert.NotContains(t, string(text), "SECRET")
	assert.Contains(t, string(text), "KEPT")
}
