package setupcmd

import (
	"crypto/tls"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"baton/demo/cluster"
	"baton/demo/load"
	"baton/node/admin/adminapi"
	"baton/node/auth/certs"
)

// SecureBenchCluster enables TLS and authentication in cfg. It writes node certificates and a users
// file to dir, and returns the client's login, password and TLS configuration.
func SecureBenchCluster(dir string, cfg *cluster.Config) (who load.Config, err error) {
	a, err := certs.NewAuthority("bench", time.Now())
	if err != nil {
		return who, err
	}
	p := &clusterPlan{}
	users, err := p.initialUsers()
	if err != nil {
		return who, err
	}
	folder := func(name string) string { return filepath.Join(dir, name) }
	err = errors.Join(writePrivateFile(dir, usersName, users), issueCertificate(folder(operatorName), a, certs.User, operatorName, nil, certs.Lifetime))
	for i := range cfg.Nodes {
		id := fmt.Sprintf("n%d", i+1)
		err = errors.Join(err, issueCertificate(folder(id), a, certs.Node, id, nil, certs.Lifetime))
	}
	if err != nil {
		return who, err
	}
	operator, err := certs.Open(certs.FilesIn(folder(operatorName)), "", nil)
	if err != nil {
		return who, err
	}
	anybody, err := certs.Open(certs.Files{CA: certs.FilesIn(folder(operatorName)).CA}, "", nil)
	if err != nil {
		return who, err
	}
	cfg.NodeArgs = append(cfg.NodeArgs, "--tls", folder("{node}"), "--users", folder(usersName))
	cfg.Admin = adminapi.NewHTTPClient(adminapi.HTTPConfig{TLS: operator.NodeClientConfig("")})
	others := anybody.NodeClientConfig("")
	others.CurvePreferences = []tls.CurveID{tls.X25519} // match the key exchange of Java and OpenSSL 3.0 clients
	return load.Config{Login: firstUser, Passcode: p.passcode, TLS: others}, nil
}
