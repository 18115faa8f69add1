package xmlimport

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"baton/node/auth"
)

// UsersName is the name of the users file in the output.
const UsersName = "users.yaml"

// hashPassword takes about 0.1 s. Tests replace it.
var hashPassword = auth.HashImportedPassword

// An account is an identity that ActiveMQ's authentication gives to clients.
type account struct {
	source   *node // definition of the account
	name     string
	password string // empty if the password cannot be imported
	groups   []string
	// matchesAnyGroup is true if the group * applies although the account has no group. JAAS
	// gives every account a user principal, which * matches.
	matchesAnyGroup bool

	anonymous, acceptAnyLogin bool
}

// isInOneOf reports whether an access control list applies to the account.
func (a *account) isInOneOf(groups []string) bool {
	return slices.ContainsFunc(groups, func(group string) bool {
		return group == "*" && (a.matchesAnyGroup || len(a.groups) > 0) || slices.Contains(a.groups, group)
	})
}

// resetDetails makes the properties of a discarded account inherit the status of its definition.
func (a *account) resetDetails() {
	for _, child := range a.source.children {
		child.status = ""
	}
}

// securityPlugins holds the broker's plugins by function, in source order.
type securityPlugins struct {
	authentication, authorization []*node
	// restricting holds other beans whose name suggests that they restrict access.
	restricting []*node
	// unknown holds the remaining plugins that are not part of ActiveMQ, and unresolved references.
	unknown []*node
}

// restrictingType matches the class names of beans that probably restrict access.
var restrictingType = regexp.MustCompile(`(?i:authent|authoriz|secur|shiro|ldap|jaas|permission|oauth|jwt|whitelist|allowlist)|Auth([^a-z]|$)|Login|Access[^L]|A(cl|CL)`)

func (c *converter) findSecurityPlugins() (found securityPlugins) {
	list := c.broker.property("plugins")
	plugins := list.beans()
	for _, p := range plugins {
		switch kind := p.beanType(); {
		case slices.Contains(authenticationPlugins, kind):
			found.authentication = append(found.authentication, p)
		case kind == "authorizationPlugin":
			found.authorization = append(found.authorization, p)
		case restrictingType.MatchString(kind):
			found.restricting = append(found.restricting, p)
		case p.catalogEntry() == nil:
			found.unknown = append(found.unknown, p)
		}
	}
	var search func(n *node)
	search = func(n *node) { // finds message authorization policies and misplaced plugins
		switch {
		case slices.Contains(plugins, n):
		case n.isInside(list) && n.reference() != "" && n.target == nil:
			n.unsupported("The imported files define no bean with this ID. Define the plugin inside <plugins>.")
			found.unknown = append(found.unknown, n)
		case n.role == roleProperty && n.propertyName() == "messageAuthorizationPolicy",
			n.kind == Element && strings.HasSuffix(n.name, "Plugin") && restrictingType.MatchString(n.name):
			found.restricting = append(found.restricting, n)
		default:
			for _, child := range n.children {
				search(child)
			}
		}
	}
	search(c.broker)
	if len(plugins) == 0 && list.valueNode() != nil {
		found.unknown = append(found.unknown, list)
	}
	return found
}

// isInside reports whether n is ancestor or one of its descendants.
func (n *node) isInside(ancestor *node) bool {
	return n != nil && (n == ancestor || n.parent.isInside(ancestor))
}

// convertSecurity writes the users file. If it cannot convert a restriction, it denies the access
// that the restriction may cover.
func (c *converter) convertSecurity() error {
	plugins := c.findSecurityPlugins()
	if err := c.checkLoginConfigOption(plugins.authentication); err != nil {
		return err
	}
	accounts := c.convertAuthentication(plugins)
	rules := c.convertAuthorization(plugins.authorization, accounts)
	for _, n := range plugins.restricting {
		c.warn(n, "This setting may restrict access and cannot be converted, so no user has any permission. Grant permissions in %s, or remove the setting and import again.", UsersName)
		rules = nil
	}
	var entries []auth.Entry
	for _, a := range accounts {
		entries = append(entries, c.newUser(a, rules))
	}
	text, err := auth.Format(entries)
	if err != nil {
		return fmt.Errorf("cannot encode %s: %w", UsersName, err)
	}
	c.output.addFile("users", UsersName, text)
	return nil
}

// authenticationPlugins lists ActiveMQ's own authentication plugins.
var authenticationPlugins = strings.Fields("simpleAuthenticationPlugin jaasAuthenticationPlugin jaasDualAuthenticationPlugin jaasCertificateAuthenticationPlugin")

// convertAuthentication returns the accounts of the broker. Their names are valid and distinct.
func (c *converter) convertAuthentication(plugins securityPlugins) (accounts []*account) {
	if len(plugins.authentication) == 0 {
		return c.admitAllClients(plugins)
	}
	last := len(plugins.authentication) - 1
	for _, p := range plugins.authentication[:last] {
		p.notNeeded("ActiveMQ uses only the last authentication plugin.")
	}
	p := plugins.authentication[last]
	switch {
	case p.beanType() == "simpleAuthenticationPlugin":
		accounts = c.convertSimpleAuthentication(p)
	case usesLoginConfig(p):
		accounts = c.convertJAAS(p)
	}
	accounts = slices.DeleteFunc(accounts, func(a *account) bool {
		if a.anonymous {
			return c.requiresClientCertificates()
		}
		return !checkUserName(a)
	})
	renameAnonymousAccount(accounts)
	if len(accounts) == 0 {
		c.warn(p, "No user was imported, so Baton refuses all clients. Add users with baton user add.")
	}
	return accounts
}

// admitAllClients returns the anonymous account of a broker without an authentication plugin. It
// returns nil if the broker may restrict access in another way.
func (c *converter) admitAllClients(plugins securityPlugins) []*account {
	for _, p := range plugins.authorization {
		p.unsupported("No authentication plugin defines the users and their groups, so no user was imported. If a hosting service manages the users, list them in a <simpleAuthenticationPlugin> and import again.")
	}
	for _, n := range slices.Concat(plugins.restricting, plugins.unknown) {
		c.warn(n, "This setting may authenticate clients, so anonymous access is off and Baton refuses all clients. Add users with baton user add, or remove the setting and import again.")
	}
	if len(plugins.authorization)+len(plugins.restricting)+len(plugins.unknown) > 0 || c.requiresClientCertificates() {
		return nil
	}
	return []*account{{source: c.broker, name: "anonymous", anonymous: true, acceptAnyLogin: true}}
}

var needClientAuth = regexp.MustCompile(`(?i)needClientAuth=true`)

// requiresClientCertificates reports whether every network connector requires a client certificate.
// In that case, it warns that anonymous access is off.
func (c *converter) requiresClientCertificates() bool {
	var requiring *node
	for _, connector := range c.broker.property("transportConnectors").beans() {
		switch uri := connector.property("uri").valueNode().rawText(); {
		case needClientAuth.MatchString(uri):
			requiring = connector
		case !strings.HasPrefix(uri, "vm:"):
			return false
		}
	}
	if requiring != nil {
		c.warn(requiring, "Every connector requires a client certificate, so anonymous access is off. Create a user and a certificate for each client with baton user add and baton cert issue.")
	}
	return requiring != nil
}

// checkUserName reports whether Baton accepts the name of an account. The report does not quote a
// rejected name, because a malformed line may contain a password.
func checkUserName(a *account) bool {
	if auth.CheckName(a.name) == nil {
		return true
	}
	a.resetDetails()
	a.source.unsupported("The user was not imported. A Baton user name has 1 to 63 letters, digits, dots, dashes, underscores or @, and starts with a letter or digit. Rename the user here and in its clients.")
	return false
}

// renameAnonymousAccount gives the anonymous account a valid and unused name. Clients never send
// that name.
func renameAnonymousAccount(accounts []*account) {
	for _, a := range accounts {
		conflicts := func(other *account) bool { return other != a && other.name == a.name }
		for i := 1; a.anonymous && (auth.CheckName(a.name) != nil || slices.ContainsFunc(accounts, conflicts)); i++ {
			a.name = strings.TrimSuffix(fmt.Sprintf("anonymous-%d", i), "-1")
		}
	}
}

// checkPassword returns a password that can be imported. Otherwise it reports the source as
// unsupported, and returns "".
func checkPassword(source *node, password string) string {
	const consequence = "The user cannot log in."
	switch {
	case password == "":
		source.unsupported("The password is empty or missing. %s Set one with baton user passwd.", consequence)
	case strings.HasPrefix(strings.TrimSpace(password), "ENC("):
		source.unsupported("The password is encrypted with Jasypt, ENC(...). %s Decrypt it with \"activemq decrypt\" and import again, or use baton user passwd.", consequence)
	default:
		return password
	}
	return ""
}

// newUser returns the entry of the users file for an account, and warns about weak authentication.
func (c *converter) newUser(a *account, rules []accessRule) auth.Entry {
	e := auth.Entry{Name: a.name, Anonymous: a.anonymous, AcceptAnyLogin: a.acceptAnyLogin}
	e.Send, e.Receive = grantedPatterns(a, rules)
	if a.password != "" {
		e.Passcode = hashPassword(a.password)
		if utf8.RuneCountInString(a.password) < auth.MinPasswordLength {
			c.warn(a.source, "The password of user %s is shorter than %d characters. It was imported and works. Replace it with baton user passwd.", a.name, auth.MinPasswordLength)
		}
	}
	switch {
	case len(e.Send)+len(e.Receive) == 0:
		c.warn(a.source, "User %s has no permissions. Grant them in %s if the user needs any.", a.name, UsersName)
	case a.source == c.broker:
		c.warn(a.source, "ANONYMOUS ACCESS IS ON, because this broker has no authentication plugin. Any client that reaches Baton can use every queue and topic, with any login or none. Limit the user %s in %s with \"addresses\", or replace it with real users.", a.name, UsersName)
	case a.anonymous:
		c.warn(a.source, "ANONYMOUS ACCESS IS ON. Any client that reaches Baton has the permissions of the user %s. Limit that user in %s with \"addresses\".", a.name, UsersName)
	}
	return e
}

// splitGroups splits a comma-separated list of group names.
func splitGroups(list string) (groups []string) {
	for group := range strings.SplitSeq(list, ",") {
		if group = strings.TrimSpace(group); group != "" {
			groups = append(groups, group)
		}
	}
	return groups
}
