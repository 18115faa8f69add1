package setupcmd

import (
	"bytes"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"baton/cmd/internal/cli"
	"baton/node/auth"
	"baton/node/auth/certs"
	"baton/node/auth/revocation"
	"baton/zkclient"
)

// These files exist in the cluster directory during a CA rotation.
const (
	oldCAName    = "old-ca.crt" // certificates that the rotation removes
	newCAKeyName = "new-ca.key"
	newCAName    = "new-ca.crt" // the new CA and its issuers; written last and deleted first
)

// retiredCAsName is the file that lists the CAs that finished rotations have removed, with one
// [certs.KeyID] per line.
const retiredCAsName = "retired-cas.txt"

// CAStep is a step of a CA rotation. The zero value precedes the first step.
type CAStep int

const (
	TrustNewCA  CAStep = iota + 1 // every ca.crt gets the new CA
	UseNewCA                      // the new CA issues all certificates
	RemoveOldCA                   // every ca.crt loses the old CA
	VerifyNewCA                   // the files of the rotation are deleted
)

// CARotation changes the files of a cluster directory, and the saved contexts of its cluster, during a
// CA rotation. The files hold all state. Each step writes the file that marks it as done last, so an
// interrupted step can be repeated.
type CARotation struct {
	Cluster string      // name of the cluster in its certificates
	Done    CAStep      // last step that is complete; 0 if no rotation is in progress
	Current certs.CASet // content of ca.crt in the cluster directory
	New     certs.CASet // empty unless a rotation has begun
	Old     certs.CASet // empty unless a rotation has begun, or the last one was verified only in part
	Retired []string    // key IDs of the CAs that earlier rotations have removed
	Changed bool        // a step has changed a CA file or a certificate since the directory was opened

	dir     string
	holders []certified
}

// certified is a directory with a certificate.
type certified struct {
	dir   string
	name  certs.Name
	chain []*x509.Certificate // content of tls.crt
}

// listCertified returns the subdirectories of dir that have a certificate with a Baton identity.
func listCertified(dir string) (list []certified) {
	for _, file := range cli.MatchFiles(dir, "*/tls.crt") {
		chain, err := certs.ReadCertificates(file)
		if err != nil {
			continue // an unreadable certificate is of no use with either CA
		}
		name, ok := certs.NameOf(chain[0])
		if ok {
			list = append(list, certified{dir: filepath.Dir(file), name: name, chain: chain})
		}
	}
	return list
}

// OpenCARotation reads the state of the cluster directory dir. It does not need the key of the old CA.
func OpenCARotation(dir string) (*CARotation, error) {
	r := &CARotation{dir: dir, holders: listCertified(dir)}
	var err error
	r.Current, err = certs.ReadCAs(certs.FilesIn(dir).CA)
	if err != nil || len(r.holders) == 0 {
		return nil, cli.UsageError("%s lacks a readable ca.crt or the certificates of the nodes: "+
			"specify the directory that baton cluster init created", dir)
	}
	r.Cluster = r.holders[0].name.Cluster
	retired, err := os.ReadFile(r.path(retiredCAsName))
	if err != nil && !os.IsNotExist(err) {
		return nil, fmt.Errorf("cannot read the list of retired CAs: %w", err)
	}
	r.Retired = strings.Fields(string(retired))

	// Read the files of a rotation in progress.
	r.Old, err = certs.ReadCertificates(r.path(oldCAName))
	if isMissing(r.path(newCAName)) { // no rotation is in progress, so the old CA may be missing too
		return r, nil
	}
	const unreadableFile = "cannot continue the CA rotation: %w; restore that file"
	if err != nil {
		return nil, fmt.Errorf(unreadableFile, err)
	}
	r.New, err = certs.ReadCertificates(r.path(newCAName))
	if err != nil {
		return nil, fmt.Errorf(unreadableFile, err)
	}
	newKey, err := os.ReadFile(r.path(newCAKeyName))
	if err != nil {
		return nil, fmt.Errorf(unreadableFile, err)
	}

	r.detectCompletedStep(newKey)
	return r, nil
}

// detectCompletedStep sets r.Done from the CAs that ca.crt contains, and from whether ca.key is newKey.
func (r *CARotation) detectCompletedStep(newKey []byte) {
	if !r.Current.Contains(r.Signer()) { // no step is complete
		return
	}
	currentKey, _ := os.ReadFile(r.path(authorityKey)) // the old key may be lost
	usesNewKey := bytes.Equal(currentKey, newKey)
	trustsOldCA := slices.ContainsFunc(r.Current, r.Old.Contains)
	switch {
	case !usesNewKey:
		r.Done = TrustNewCA
	case trustsOldCA:
		r.Done = UseNewCA
	default:
		r.Done = RemoveOldCA
	}
}

// Signer returns the certificate of the new CA itself, without its issuers. A rotation must have begun.
func (r *CARotation) Signer() *x509.Certificate {
	// The new CA is the one that has signed no other certificate in the chain.
	for _, ca := range r.New {
		candidate := certs.CASet{ca}
		signedByCandidate := func(other *x509.Certificate) bool { return candidate.Signed(certs.CASet{other}) }
		if !slices.ContainsFunc(r.New.Without(candidate), signedByCandidate) {
			return ca
		}
	}
	return r.New[0]
}

func (r *CARotation) path(name string) string { return filepath.Join(r.dir, name) }

// Trust is the step [TrustNewCA]. certFile and keyFile name the new CA. If they are empty, Trust creates
// a CA, unless the rotation already has one.
func (r *CARotation) Trust(certFile, keyFile string) error {
	plan := clusterPlan{name: r.Cluster, caCert: certFile, caKey: keyFile}
	newCA, err := plan.loadAuthority()
	if err != nil {
		return cli.UsageError("%w", err)
	}
	if r.isRetired(newCA.Chain()[0]) {
		return cli.UsageError("an earlier rotation has retired the CA in %s, and nothing was changed: use a new CA", certFile)
	}
	inProgress := r.New != nil
	namesOtherCA := inProgress && certFile != "" && !r.New.Contains(newCA.Chain()[0])
	if namesOtherCA {
		return cli.UsageError("a rotation to the CA in %s is in progress, and nothing was changed: "+
			"complete it, and then rotate again", r.path(newCAName))
	}
	if !inProgress {
		if err := r.begin(newCA); err != nil {
			return err
		}
	}
	return r.writeTrust(TrustNewCA)
}

// HasFinished reports whether a rotation has been finished in the directory, and no other has begun.
func (r *CARotation) HasFinished() bool { return r.New == nil && len(r.Retired) > 0 }

// UsesCA reports whether the files contain the CA that issues the directory's certificates.
func (r *CARotation) UsesCA(certFile, keyFile string) bool {
	named, err := certs.OpenAuthority(r.Cluster, certFile, keyFile, time.Now())
	if err != nil {
		return false
	}
	own, err := openAuthority(r.dir)
	return err == nil && certs.KeyID(own.Chain()[0]) == certs.KeyID(named.Chain()[0])
}

func (r *CARotation) isRetired(ca *x509.Certificate) bool {
	return slices.Contains(r.Retired, certs.KeyID(ca))
}

// begin writes the files of the rotation, if newCA can replace the current CA.
func (r *CARotation) begin(newCA *certs.Authority) error {
	var old certs.CASet
	for _, h := range r.holders {
		old = old.With(r.Current.IssuersOf(h.chain))
	}
	if len(old) == 0 {
		return cli.UsageError("no CA in %s has signed the certificates in %s: restore that file",
			certs.FilesIn(r.dir).CA, r.dir)
	}
	if err := r.checkNewCA(old, newCA); err != nil {
		return err
	}

	_, key, err := newCA.PEM()
	if err != nil {
		return err
	}
	if err := writePrivateFile(r.dir, oldCAName, old.PEM()); err != nil {
		return err
	}
	if err := writePrivateFile(r.dir, newCAKeyName, key); err != nil {
		return err
	}
	r.Old = old
	r.New = newCA.Chain()
	return writePrivateFile(r.dir, newCAName, r.New.PEM())
}

// checkNewCA fails if newCA cannot succeed the old CAs, or if its constraints forbid a certificate of the cluster.
func (r *CARotation) checkNewCA(old certs.CASet, newCA *certs.Authority) error {
	err := old.CheckSuccessor(newCA.Chain())
	if err != nil {
		return cli.UsageError("cannot use --ca-cert, and nothing was changed: %w", err)
	}
	for _, h := range r.holders {
		_, _, err := signKeyPair(newCA, h.renewal(certs.Lifetime))
		if err != nil {
			return err
		}
	}
	return nil
}

// hosts returns the host names and IP addresses of the certificate, with a node's own address first.
func (h certified) hosts() []string {
	// If the configuration is unreadable, the certificate's names suffice.
	configured, _ := readHolder(filepath.Dir(h.dir), filepath.Base(h.dir))
	return mergeNames(configured.addresses, certs.HostsOf(h.chain[0]))
}

// writeTrust completes a step that changes every ca.crt.
func (r *CARotation) writeTrust(step CAStep) error {
	var dirs []string
	for _, file := range cli.MatchFiles(r.dir, "*/ca.crt") {
		dirs = append(dirs, filepath.Dir(file))
	}
	for _, dir := range append(dirs, r.dir) { // the file in r.dir is last, because it marks the step as done
		err := r.updateCAFile(dir, step)
		if err != nil {
			return err
		}
	}
	r.Done = step
	return nil
}

// updateCAFile gives ca.crt in dir the CAs that it has after step. It keeps all unrelated CAs.
func (r *CARotation) updateCAFile(dir string, step CAStep) error {
	before, err := certs.ReadCAs(certs.FilesIn(dir).CA)
	if err != nil {
		return fmt.Errorf("%w; replace the file with %s, and run the command again", err, certs.FilesIn(r.dir).CA)
	}
	after := certs.CASet(before).With(r.New)
	if step >= RemoveOldCA {
		after = after.Without(r.Old)
	}
	if slices.Equal(before, after) {
		return nil
	}
	r.Changed = true
	return writePrivateFile(dir, "ca.crt", after.PEM())
}

// Renewal is the outcome of [CARotation.Renew] for one directory.
type Renewal struct {
	Dir     string     `json:"directory"`
	Kind    certs.Kind `json:"kind"`
	Omitted string     `json:"omitted,omitempty"` // why the certificate was not renewed
}

// Renew performs the step [UseNewCA]. It renews the certificates with the new CA, and then replaces ca.key
// with the key of that CA. It omits holders that have lost their access, because a new certificate would
// restore it. members lists the nodes to renew; nil stands for all.
func (r *CARotation) Renew(members []string, revoked revocation.List) ([]Renewal, error) {
	newCA, err := certs.OpenAuthority(r.Cluster, r.path(newCAName), r.path(newCAKeyName), time.Now())
	if err != nil {
		return nil, err
	}
	users, err := auth.Load(r.path(usersName))
	if err != nil {
		return nil, err
	}

	var renewals []Renewal
	for _, h := range r.holders {
		renewal := Renewal{Dir: h.dir, Kind: h.name.Kind, Omitted: r.whyOmit(h, members, users, revoked)}
		renewals = append(renewals, renewal)
		alreadyRenewed := r.New.Signed(h.chain)
		if renewal.Omitted != "" || alreadyRenewed {
			continue
		}
		life := certs.Lifetime
		if !r.endsWithCA(h) { // keep the validity period of the old certificate
			life = h.chain[0].NotAfter.Sub(certs.Describe(h.chain[0]).Issued)
		}
		r.Changed = true
		err := issueKeyPair(h.dir, newCA, h.renewal(life))
		if err != nil {
			return nil, err
		}
	}

	// Replace ca.key only after all certificates are renewed.
	key, err := os.ReadFile(r.path(newCAKeyName))
	if err != nil {
		return nil, err
	}
	r.holders = listCertified(r.dir)
	r.Done = UseNewCA
	return renewals, writePrivateFile(r.dir, authorityKey, key)
}

// whyOmit returns the reason not to renew a certificate, or "".
func (r *CARotation) whyOmit(h certified, members []string, users *auth.Users, revoked revocation.List) string {
	cert := certs.Describe(h.chain[0])
	if h.name.Kind != certs.User {
		checksMembership := h.name.Kind == certs.Node && members != nil
		if checksMembership && !slices.Contains(members, h.name.ID) {
			return "the node is not a member"
		}
		if revoked.Check(cert) != nil {
			return "the certificate is revoked"
		}
		return ""
	}

	switch {
	case users.Find(h.name.ID) == nil:
		return "the user is not in " + r.path(usersName)
	case revoked.Check(cert) != nil, users.CheckCertificate(cert) != nil:
		return "the certificate is revoked"
	case !r.Current.Signed(h.chain):
		return "the certificate is from an earlier CA"
	case time.Now().After(h.chain[0].NotAfter) && !r.endsWithCA(h):
		return "the certificate has expired"
	}
	return ""
}

// renewal returns the request for a certificate that replaces h.
func (h certified) renewal(life time.Duration) certRequest {
	return certRequest{kind: h.name.Kind, id: h.name.ID, hosts: h.hosts(), life: life}
}

// endsWithCA reports whether the expiry of the old CA has limited the validity of a certificate.
func (r *CARotation) endsWithCA(h certified) bool {
	leaf := h.chain[0]
	return slices.ContainsFunc(r.Old, func(ca *x509.Certificate) bool {
		caExpiresLater := ca.NotAfter.After(leaf.NotAfter)
		return !caExpiresLater
	})
}

// RemoveOld is the step [RemoveOldCA].
func (r *CARotation) RemoveOld() error { return r.writeTrust(RemoveOldCA) }

// Finish records the old CA as retired, and deletes the files of the rotation. Unless everything is verified,
// it keeps the certificate of the old CA for a later check.
func (r *CARotation) Finish(verified bool) error {
	if r.New != nil {
		retired := slices.Concat(r.Retired, slices.DeleteFunc(slices.Clone(r.Old), r.isRetired).KeyIDs())
		if err := writePrivateFile(r.dir, retiredCAsName, []byte(strings.Join(retired, "\n")+"\n")); err != nil {
			return err
		}
	}
	names := []string{newCAName, newCAKeyName}
	if verified {
		names = append(names, oldCAName)
	}
	for _, name := range names {
		err := os.Remove(r.path(name))
		if err != nil && !os.IsNotExist(err) {
			return err
		}
	}
	return nil
}

// HasNode reports whether the cluster directory has a certificate for the node id.
func (r *CARotation) HasNode(id string) bool {
	return slices.ContainsFunc(r.holders, func(h certified) bool {
		return h.name.Kind == certs.Node && h.name.ID == id
	})
}

// ZooKeeperServers returns the host:port addresses of the ZooKeeper servers, or nil if the nodes do not
// use TLS to ZooKeeper.
func (r *CARotation) ZooKeeperServers() []string {
	for _, h := range r.holders {
		servers := readTLSServers(h.dir)
		if len(servers) > 0 {
			return servers
		}
	}
	return nil
}

// readTLSServers returns the ZooKeeper servers of the configuration in dir, if it sets zk-tls.
func readTLSServers(dir string) []string {
	settings, _ := readSettings(filepath.Join(dir, cli.SettingsName)) // a user's directory has no configuration
	if settings["zk-tls"] == "" {
		return nil
	}
	servers, _, _ := zkclient.ParseServers(settings["zk"])
	return servers
}

// listContexts returns the saved contexts whose certificate is from the old or the new CA.
func (r *CARotation) listContexts() []certified {
	dir, err := cli.ClustersDir()
	if err != nil {
		return nil // the user has no configuration directory, and therefore no context
	}
	return slices.DeleteFunc(listCertified(dir), func(c certified) bool { return !r.Old.With(r.New).Signed(c.chain) })
}

// UpdateContexts applies the completed steps to the saved contexts of the cluster, and returns their
// names.
func (r *CARotation) UpdateContexts() (names []string, err error) {
	for _, saved := range r.listContexts() {
		if saved.name.Cluster != r.Cluster {
			continue
		}
		err := r.updateCAFile(saved.dir, r.Done)
		if err != nil {
			return nil, err
		}
		renewed := slices.IndexFunc(r.holders, func(h certified) bool {
			return h.name == saved.name && r.New.Signed(h.chain)
		})
		if renewed >= 0 && !r.New.Signed(saved.chain) {
			if err := copyFiles(r.holders[renewed].dir, saved.dir, "tls.key", "tls.crt"); err != nil {
				return nil, err
			}
		}
		names = append(names, filepath.Base(saved.dir))
	}
	return names, nil
}

// OldContext is a saved context that has a certificate of the old CA, or trusts that CA.
type OldContext struct {
	Name     string
	Identity certs.Name // identity in its certificate
	// SharesZooKeeper is true if its cluster uses TLS to one of this cluster's ZooKeeper servers.
	SharesZooKeeper bool
	TrustsNew       bool
	UsesNew         bool // its certificate is from the new CA
}

// OldContexts lists the contexts of all clusters that depend on the old CA during a rotation.
func (r *CARotation) OldContexts() (list []OldContext) {
	inProgress := r.New != nil
	if !inProgress {
		return nil
	}
	ownServers := r.ZooKeeperServers()
	for _, c := range r.listContexts() {
		trusted, _ := certs.ReadCAs(certs.FilesIn(c.dir).CA) // an unreadable file trusts nothing
		old := OldContext{
			Name:     filepath.Base(c.dir),
			Identity: c.name,
			SharesZooKeeper: slices.ContainsFunc(readTLSServers(c.dir), func(s string) bool {
				return slices.Contains(ownServers, s)
			}),
			TrustsNew: slices.ContainsFunc(trusted, r.New.Contains),
			UsesNew:   r.New.Signed(c.chain),
		}
		if !old.UsesNew || slices.ContainsFunc(trusted, r.Old.Contains) {
			list = append(list, old)
		}
	}
	return list
}
