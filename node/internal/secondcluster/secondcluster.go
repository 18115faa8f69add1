// Package secondcluster detects that nodes serve clients although a forced recovery has removed them. A majority of the
// old members can do so with their own ZooKeeper servers.
//
// Each member asks the last admin addresses of the removed nodes for /v1/identity, /readyz and /leaderz. These routes
// need no credentials, and the requests carry none, because anybody can have the address by now. The member contacts no
// address that a response names.
//
// A process is a removed node if it has this cluster's ID, but neither a member znode nor the disk of a member. That
// test needs the current membership. With TLS, the certificate must name the node, and a revoked one replaces the
// current membership as the proof. rules.go holds these rules.
package secondcluster

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptrace"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"baton/node/adminapi"
	"baton/node/auth/certs"
	"baton/node/auth/revocation"
	"baton/node/pkg/sleep"
	"baton/node/znode"
	"baton/zkclient/group"
)

const (
	checkInterval = 2 * time.Second
	// askTimeout limits the requests to one address, including the TCP and TLS handshakes on a slow link.
	askTimeout       = 5 * time.Second
	responseBytesMax = 64 << 10
)

// Config configures a [Monitor]. All fields are required.
type Config struct {
	Node      string
	ClusterID func() string
	Snapshot  func() group.Snapshot
	Leads     func() bool
	Addresses Addresses
	// HTTP sends no credentials. With TLS, it accepts only node certificates of this cluster, also revoked ones.
	HTTP *http.Client
	// CheckCertificate returns an error if a certificate is revoked.
	CheckCertificate func(revocation.Certificate) error
	Logger           *slog.Logger
}

// Addresses holds the addresses to check.
type Addresses interface {
	RemovedNodes() []adminapi.Peer
	// MarkResponding records that a removed node runs at one of the addresses.
	MarkResponding(adminapi.Peer)
}

// Monitor checks the addresses of the removed nodes. It is safe for concurrent use.
type Monitor struct {
	cfg    Config
	report atomic.Pointer[adminapi.SecondCluster]
}

// New returns a Monitor that reports nothing until Run is called.
func New(cfg Config) *Monitor { return &Monitor{cfg: cfg} }

// Report returns the second cluster, or nil if none serves clients. It does not wait. The caller must not modify the result.
func (m *Monitor) Report() *adminapi.SecondCluster { return m.report.Load() }

// Run checks the addresses every 2 s until ctx ends.
func (m *Monitor) Run(ctx context.Context) {
	defer m.cfg.HTTP.CloseIdleConnections()
	var t tracker
	for sleep.UntilTick(ctx, checkInterval) {
		addresses := m.cfg.Addresses.RemovedNodes()
		if len(addresses) == 0 && t.report == nil {
			continue
		}
		answers := m.askAll(ctx, addresses)
		v := view{clusterID: m.cfg.ClusterID(), snapshot: m.cfg.Snapshot(), leads: m.cfg.Leads()}
		for _, a := range t.observe(time.Now(), v, answers) {
			m.cfg.Addresses.MarkResponding(a.asked)
		}
		previous := m.report.Swap(t.report)
		switch {
		case previous == nil && t.report != nil:
			m.cfg.Logger.Error("removed nodes serve clients as a second cluster; stop them", "nodes", t.report.Nodes)
		case previous != nil && t.report == nil:
			m.cfg.Logger.Info("second cluster no longer seen", "nodes", previous.Nodes)
		}
	}
}

// askAll asks the addresses concurrently, and returns the valid answers. A node that is not a member asks nobody.
func (m *Monitor) askAll(ctx context.Context, addresses []adminapi.Peer) []answer {
	c := m.cfg.Snapshot().Cluster
	if c != nil && !c.HasMember(m.cfg.Node) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	answers := make([]answer, len(addresses))
	var requests sync.WaitGroup
	for i, p := range addresses {
		requests.Go(func() { answers[i] = m.ask(ctx, p) })
	}
	requests.Wait()
	return slices.DeleteFunc(answers, func(a answer) bool { return a.identity.Node == "" })
}

// ask returns the answer from one address, or the zero value unless a node with this cluster's ID responds.
func (m *Monitor) ask(ctx context.Context, p adminapi.Peer) answer {
	var certificate *revocation.Certificate
	readCertificate := func(info httptrace.GotConnInfo) {
		if conn, ok := info.Conn.(*tls.Conn); ok {
			certificate = new(certs.Describe(conn.ConnectionState().PeerCertificates[0]))
		}
	}
	body, ok := m.get(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: readCertificate}), p.Admin, "/v1/identity")
	a := answer{asked: p}
	if !ok || json.Unmarshal(body, &a.identity) != nil {
		return answer{}
	}
	id := a.identity
	isCertified := certificate == nil || certificate.Name == id.Node
	if !isCertified || id.ClusterID != m.cfg.ClusterID() || znode.CheckID(id.Node) != nil {
		return answer{}
	}
	a.revoked = certificate != nil && m.cfg.CheckCertificate(*certificate) != nil
	_, a.serves = m.get(ctx, p.Admin, "/leaderz")
	_, a.ready = m.get(ctx, p.Admin, "/readyz")
	return a
}

// get returns the start of a response, and reports whether its status is 200.
func (m *Monitor) get(ctx context.Context, address, path string) (body []byte, ok bool) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+path, nil)
	if err != nil || req.URL.Host != address { // the address must not inject a path or a password
		return nil, false
	}
	resp, err := m.cfg.HTTP.Do(req)
	if err != nil {
		return nil, false
	}
	defer resp.Body.Close()
	body, err = io.ReadAll(io.LimitReader(resp.Body, responseBytesMax))
	return body, err == nil && resp.StatusCode == http.StatusOK
}
