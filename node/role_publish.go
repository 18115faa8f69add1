package node

import (
	"cmp"
	"errors"
	"math"
	"strings"

	"baton/node/admin/adminapi"
	"baton/node/listener"
	"baton/repl/election"
	"baton/store/record"
	"baton/zkclient/group"
)

// addressScheme prefixes the replication address in ZooKeeper, as in ActiveMQ's member znodes.
const addressScheme = "tcp://"

// ViewOf converts a ZooKeeper snapshot to the input of the election rules.
func ViewOf(s group.Snapshot) election.View {
	v := election.View{Connected: s.Connected, Reads: s.Reads, Exists: s.Cluster != nil, Version: s.ClusterVersion}
	if s.Cluster == nil && errors.Is(s.Err, group.ErrMalformed) {
		v.Connected = false // the cluster znode is malformed; wait instead of bootstrapping a new cluster
	}
	if s.Cluster != nil {
		v.Cluster = election.Cluster{ID: s.Cluster.ClusterID, Replicas: s.Cluster.Replicas, Members: map[string]string{},
			Epoch: record.Epoch(s.Cluster.Epoch), Phase: election.Phase(s.Cluster.Phase), Leader: s.Cluster.Leader, Prefer: s.Cluster.Prefer, Ballot: s.Cluster.Ballot, Restored: s.Cluster.Restored,
			MembershipVersion: s.Cluster.MembershipVersion, Target: s.Cluster.Target}
		f := s.Cluster.Forced
		v.Cluster.Forced = election.Forced{Epoch: record.Epoch(f.Epoch), Incarnation: f.Incarnation, End: logEndOf(f.End), Salvage: f.Salvage}
		for node, m := range s.Cluster.Members {
			v.Cluster.Members[node] = m.Incarnation
		}
		if o := s.Cluster.Outgoing; o != nil {
			v.Cluster.Outgoing = election.Configuration{Replicas: o.Replicas, Members: map[string]string{}}
			for node, m := range o.Members {
				v.Cluster.Outgoing.Members[node] = m.Incarnation
			}
		}
	}
	for _, m := range s.Members {
		d := m.Data
		if d.Node == "" {
			continue // an ActiveMQ member under the same path
		}
		if d.State == adminapi.RoleRefused {
			continue // a refused process must not hide an active one with the same ID
		}
		e := election.Member{Node: d.Node, Incarnation: d.Incarnation, Sequence: m.Sequence,
			LastEpoch: record.Epoch(d.Epoch), Position: d.Position, Sealed: record.Epoch(d.Sealed), Ballot: d.Ballot,
			Suspect: record.Epoch(d.Suspect), Weight: d.Weight, Replicas: d.Replicas,
			Loss: record.Loss{Known: logEndOf(d.Loss.Known), Possible: logEndOf(d.Loss.Possible)}}
		e.Address = strings.TrimPrefix(d.Address, addressScheme) // a tls:// prefix is kept, because Follow needs it
		v.Members = append(v.Members, e)
	}
	return v
}

func logEndOf(e group.LogEnd) record.LogEnd {
	return record.LogEnd{Epoch: record.Epoch(e.Epoch), Position: record.Position(e.Position)}
}

func logEndData(e record.LogEnd) group.LogEnd {
	return group.LogEnd{Epoch: uint64(e.Epoch), Position: uint64(e.Position)}
}

// ClusterData converts a cluster to the form in which ZooKeeper stores it.
func ClusterData(c election.Cluster) group.ClusterData {
	d := group.ClusterData{ClusterID: c.ID, Replicas: c.Replicas, Members: map[string]group.Registration{},
		Epoch: uint64(c.Epoch), Phase: string(c.Phase), Leader: c.Leader, Prefer: c.Prefer, Ballot: c.Ballot, Restored: c.Restored,
		MembershipVersion: c.MembershipVersion, Target: c.Target,
		Forced: group.Forced{Epoch: uint64(c.Forced.Epoch), Incarnation: c.Forced.Incarnation, End: logEndData(c.Forced.End), Salvage: c.Forced.Salvage}}
	for node, inc := range c.Members {
		d.Members[node] = group.Registration{Incarnation: inc}
	}
	if c.Outgoing.Replicas > 0 {
		d.Outgoing = &group.Configuration{Replicas: c.Outgoing.Replicas, Members: map[string]group.Registration{}}
		for node, inc := range c.Outgoing.Members {
			d.Outgoing.Members[node] = group.Registration{Incarnation: inc}
		}
	}
	return d
}

// Publish implements [election.ZooKeeper]. It writes the member znode only if its content has
// changed.
func (r *role) Publish(decision election.Decision) {
	r.reportDecision(decision)
	cfg, disk := r.n.cfg, r.n.health.diskProblem()
	d := group.MemberData{
		ID: cfg.Group, Position: -1, Weight: cfg.Weight,
		Node: cfg.ID, Incarnation: r.Self.Incarnation, Epoch: uint64(r.Self.LastEpoch),
		Sealed: uint64(r.Self.Sealed), Suspect: uint64(decision.Suspect),
		State: r.roleName(), Clients: r.n.published[listener.STOMP], Protocols: protocolsOf(r.n.published),
		Admin: r.n.published[listener.Admin], Repl: r.n.published[listener.Repl], Elected: r.electedEid,
		Process: r.n.process, Machine: r.n.host.Machine, Trouble: cmp.Or(disk.reason, r.n.revocations.ownProblem(), r.n.health.filesProblem()),
		DiskFault: string(disk.fault), Replicas: cfg.Replicas, Format: int(record.NewestType), Restored: r.restoredEnd(),
		Requested: r.n.state.currentView().elections.Requested,
	}
	if r.n.halt.current.Load() != nil { // a node that cannot apply its log must lose every tied election
		d.Weight = math.MinInt32
	}
	if d.Trouble == "" {
		d.Trouble = r.Self.Ineligible
	}
	r.n.revocations.publish(&d)
	d.Position, d.Ballot = r.Self.Candidacy()
	loss := r.Self.PublishedLoss()
	d.Loss = group.Loss{Known: logEndData(loss.Known), Possible: logEndData(loss.Possible)}
	if r.leadership != nil {
		if d.Address = addressScheme + r.n.published[listener.Repl]; r.n.certs.keys != nil {
			d.Address = secureScheme + r.n.published[listener.Repl]
		}
	}
	switch {
	case !r.joined:
		r.n.group.Join(d)
		r.joined = true
	case !d.Equal(r.published):
		r.n.group.Publish(d)
	}
	r.published = d
}

// protocolsOf returns the value of MemberData.Protocols for a node's published addresses.
func protocolsOf(published listener.Addresses) map[string]string {
	protocols := map[string]string{}
	for _, id := range listener.All() {
		if id.Spec().Optional && published[id] != "" {
			protocols[id.String()] = published[id]
		}
	}
	return protocols
}

// AddressesOf returns the addresses that a member has published.
func AddressesOf(d group.MemberData) listener.Addresses {
	published := listener.Addresses{listener.STOMP: d.Clients, listener.Repl: d.Repl, listener.Admin: d.Admin}
	for _, id := range listener.All() {
		if id.Spec().Optional {
			published[id] = d.Protocols[id.String()]
		}
	}
	return published
}
