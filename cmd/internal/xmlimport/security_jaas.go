package xmlimport

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/magiconair/properties"
)

// jaasPackage is the prefix of ActiveMQ's login modules and of their options.
const jaasPackage = "org.apache.activemq.jaas."

// A loginModule models a PropertiesLoginModule or a GuestLoginModule. The zero value rejects all
// logins, which models an unsupported module.
type loginModule struct {
	flag  string              // JAAS control flag
	users []*node             // entries of the users file
	group map[string][]string // groups by user name

	guest                 *account // nil unless this is a GuestLoginModule
	credentialsInvalidate bool     // the guest module ignores logins with a password
}

// convertJAAS returns the accounts of a JAAS plugin that authenticates by password.
// It includes the guest account only if all login modules were converted.
func (c *converter) convertJAAS(plugin *node) []*account {
	domain := c.loadLoginDomain(plugin)
	if domain == nil {
		return nil
	}
	var modules []loginModule
	allConverted := true
	for _, module := range domain.children {
		if module.name == jaasPackage+"AuditLoginModule" {
			module.notNeeded("Baton logs failed logins itself.")
			continue
		}
		modules = append(modules, c.convertLoginModule(module))
		allConverted = allConverted && module.status != Unsupported
	}

	accounts := passwordAccounts(modules)
	guest := guestAccount(modules)
	switch {
	case guest == nil: // JAAS refuses clients without credentials
	case allConverted:
		accounts = append(accounts, guest)
	default:
		guest.source.unsupported(
			"Another login module was not converted, so anonymous access is off. Resolve that module and import again.",
		)
	}

	// Set the status of the plugin and its properties.
	plugin.convert("The login modules in %s become the users in %s.", domain.file, UsersName)
	plugin.property("configuration").accept()
	plugin.property("discoverLoginConfig").notNeeded("Baton does not use JAAS.")
	if plugin.beanType() == "jaasDualAuthenticationPlugin" {
		source := cmp.Or(plugin.property("sslConfiguration"), plugin)
		source.unsupported("Only the users of connections without TLS were imported. %s", certificateAdvice)
	}
	return accounts
}

func usesLoginConfig(plugin *node) bool {
	return plugin.beanType() == "jaasAuthenticationPlugin" || plugin.beanType() == "jaasDualAuthenticationPlugin"
}

// checkLoginConfigOption rejects an Options.LoginConfig that is unreadable or malformed, or that no
// plugin uses.
func (c *converter) checkLoginConfigOption(plugins []*node) error {
	if c.LoginConfig == "" {
		return nil
	}
	if !slices.ContainsFunc(plugins, usesLoginConfig) {
		return fmt.Errorf("--login-config has no effect, because the broker in %s has no jaasAuthenticationPlugin: remove the flag", c.Path)
	}
	_, err := c.readLoginConfig()
	return err
}

// readLoginConfig reads the file that Options.LoginConfig names, or else login.config next to
// activemq.xml.
func (c *converter) readLoginConfig() (*node, error) {
	path := cmp.Or(c.LoginConfig, filepath.Join(filepath.Dir(c.Path), "login.config"))
	data, err := c.ReadFile(path)
	if err != nil {
		return nil, describeReadError(path, err)
	}
	document, err := parseLoginConfig(path, data)
	if err != nil {
		return nil, fmt.Errorf("%s, %w", path, err)
	}
	return document, nil
}

// loadLoginDomain returns the entry of login.config that a plugin selects. If there is none, it
// reports the plugin as unsupported and returns nil.
// Otherwise, it adds login.config to the documents of the report.
func (c *converter) loadLoginDomain(plugin *node) *node {
	document, err := c.readLoginConfig()
	if err != nil {
		plugin.unsupported("No user was imported: %v. Put a valid login.config next to activemq.xml, or name it with --login-config.", err)
		return nil
	}
	name := "activemq-domain"
	if p := plugin.property("configuration"); p != nil {
		name = p.textOr("")
	}
	domain := cmp.Or(document.child(Setting, name), document.child(Setting, "other")) // JAAS falls back to "other"
	if domain == nil {
		plugin.unsupported(
			"No user was imported: %s has no entry %q. "+
				"Correct the configuration attribute, or name another file with --login-config.",
			document.file,
			name,
		)
		return nil
	}
	for _, other := range document.children {
		if other != domain {
			other.notNeeded("The broker does not use this entry for password logins.")
		}
	}
	domain.accept()
	c.documents = append(c.documents, document)
	return domain
}

// convertLoginModule reads a module of login.config and the files that it names, and sets its status. A
// module of an unsupported class rejects all logins.
func (c *converter) convertLoginModule(n *node) loginModule {
	m := loginModule{flag: n.value}
	readOption := func(name, otherwise string) string { return c.readModuleOption(n, name, otherwise) }
	switch {
	case n.name == jaasPackage+"PropertiesLoginModule":
		n.convert("Becomes users with a password.")
		dir := readOption("baseDir", "")
		usersFile := filepath.Join(dir, readOption(jaasPackage+"properties.user", "user"))
		m.users = c.loadLoginFile(n, usersFile)
		groupsFile := filepath.Join(dir, readOption(jaasPackage+"properties.group", "group"))
		m.group = invertGroups(c.loadLoginFile(n, groupsFile))
	case n.name == jaasPackage+"GuestLoginModule":
		n.convert("Becomes the anonymous user, if the control flags let clients reach this module.")
		m.guest = &account{
			source: n,
			name:   readOption(jaasPackage+"guest.user", "guest"),
			groups: []string{readOption(jaasPackage+"guest.group", "guests")},
		}
		// The module reads this option without Spring, and accepts no other spelling.
		m.credentialsInvalidate = strings.EqualFold(readOption("credentialsInvalidate", ""), "true")
	case strings.Contains(strings.ToUpper(n.name), "LDAP"):
		n.unsupported("Baton cannot authenticate against LDAP, so these users were not imported. Create them with baton user add.")
		return m
	case strings.Contains(n.name, "Certificate"):
		n.unsupported("These users were not imported. %s", certificateAdvice)
		return m
	default:
		n.unsupported("Baton cannot run this login module, so its users were not imported. Create them with baton user add.")
		return m
	}
	for _, option := range n.children {
		if slices.Contains([]string{"debug", "reload", "decrypt", "algorithm"}, option.name) {
			option.notNeeded("The option does not affect the imported users.")
		}
	}
	return m
}

// readModuleOption accepts an option of the login module n and returns its expanded value, or `otherwise` if
// the option is missing. If a placeholder cannot be expanded, it reports the module as unsupported.
func (c *converter) readModuleOption(n *node, name, otherwise string) string {
	option := n.child(Setting, name)
	if option == nil {
		return otherwise
	}
	option.accept()
	value, err := c.placeholders.expand(strings.ReplaceAll(option.value, "${/}", "/"))
	if err != nil {
		n.unsupported("Cannot expand the option %s: %v. Define the placeholder with --set.", name, err)
	}
	return value
}

// loadLoginFile returns the effective entries of a properties file that a login module names. If the
// file is unusable, it reports the module as unsupported.
func (c *converter) loadLoginFile(module *node, location string) []*node {
	document, err := c.readPropertyEntries(location, module.file)
	if err != nil {
		module.unsupported("The module is incomplete: %v. Put a valid file next to %s.", err, filepath.Base(module.file))
		return nil
	}
	c.documents = append(c.documents, document)
	last := map[string]*node{}
	for _, entry := range document.children {
		if earlier := last[entry.name]; earlier != nil {
			earlier.notNeeded("A later entry has the same name.")
		}
		last[entry.name] = entry
	}
	return slices.DeleteFunc(slices.Clone(document.children), func(entry *node) bool {
		return last[entry.name] != entry
	})
}

// propertyLine matches a comment or a logical line of a properties file.
var propertyLine = regexp.MustCompile(`(?s)[ \t\f]*(?:[#!][^\r\n]*|(?:\\\r\n|\\.|[^\\\r\n])+)`)

// readPropertyEntries reads and parses the properties file at a location that referringFile names.
func (c *converter) readPropertyEntries(location, referringFile string) (*node, error) {
	path, data, err := c.readResource(location, referringFile)
	if err != nil {
		return nil, err
	}
	return parsePropertyEntries(path, data)
}

// parsePropertyEntries is like parseProperties, but returns a document with a node for each entry.
func parsePropertyEntries(path string, data []byte) (*node, error) {
	document := &node{file: path}
	text := string(data)
	line := 1
	counted := 0 // offset up to which line breaks were counted
	for _, match := range propertyLine.FindAllStringIndex(text, -1) {
		start, end := match[0], match[1]
		line += strings.Count(text[counted:start], "\n")
		counted = start
		entry := strings.ReplaceAll(text[start:end], "\r\n", "\n") + "\n"
		values, err := parseProperties(path, []byte(entry), properties.ISO_8859_1)
		if err != nil {
			return nil, err
		}
		for key, value := range values {
			document.add(&node{kind: Property, name: key, value: value, line: line})
		}
	}
	return document, nil
}

// invertGroups returns the groups of each user, given the entries of a groups file. Like ActiveMQ,
// it does not trim the user names.
// It reports each entry as converted.
func invertGroups(entries []*node) map[string][]string {
	groups := map[string][]string{}
	for _, entry := range entries {
		entry.convert("The group %s selects the permissions of its members.", entry.name)
		for user := range strings.SplitSeq(entry.value, ",") {
			trimmed := strings.TrimSpace(user)
			hasSurroundingSpace := user != trimmed && trimmed != ""
			if hasSurroundingSpace {
				entry.convert(
					"The group %s selects the permissions of its members. "+
						"As in ActiveMQ, spaces are part of a name, so a member with a leading or trailing space matches no user.",
					entry.name,
				)
			}
			groups[user] = append(groups[user], entry.name)
		}
	}
	return groups
}

// passwordAccounts returns the users of all modules that can log in with their password.
// It sets the status of each user's entry.
func passwordAccounts(modules []loginModule) (accounts []*account) {
	passwords := map[string]string{}
	for _, m := range modules {
		for _, user := range m.users {
			groups, canLogIn := simulateLogin(modules, user)
			earlierPassword, exists := passwords[user.name]
			switch {
			case !canLogIn:
				user.unsupported(
					"The user was not imported, because another required login module does not accept it. " +
						"Create the user with baton user add.",
				)
			case exists && earlierPassword == user.value:
				user.notNeeded("An earlier login module defines the same user.")
			case exists:
				user.unsupported(
					"An earlier login module defines this user with another password, and a Baton user has one password. " +
						"Rename one of the users.",
				)
			default:
				passwords[user.name] = user.value
				user.convert("Becomes the user %s, without an operator role. The password is stored as a hash.", user.name)
				accounts = append(accounts, &account{
					source:          user,
					name:            user.name,
					password:        checkPassword(user, user.value),
					groups:          groups,
					matchesAnyGroup: true,
				})
			}
		}
	}
	return accounts
}

// guestAccount returns the account of clients without credentials, or nil if JAAS refuses them.
func guestAccount(modules []loginModule) *account {
	groups, ok := simulateLogin(modules, nil)
	if !ok {
		return nil
	}
	// Only a guest module accepts a client without credentials, so one exists.
	index := slices.IndexFunc(modules, func(m loginModule) bool { return m.guest != nil })
	guest := modules[index].guest
	unknownUser := &node{}
	unknownUserGroups, acceptsUnknownUser := simulateLogin(modules, unknownUser)
	return &account{
		source:         guest.source,
		name:           guest.name,
		groups:         groups,
		anonymous:      true,
		acceptAnyLogin: acceptsUnknownUser && slices.Equal(groups, unknownUserGroups),
	}
}

// simulateLogin applies the JAAS control flags to a login. It returns the resulting groups, and reports
// whether the login succeeds. credentials is nil for a client that sends none.
func simulateLogin(modules []loginModule, credentials *node) (groups []string, ok bool) {
	for _, m := range modules {
		isIgnored := m.guest != nil && m.credentialsInvalidate && credentials != nil
		if isIgnored { // even if the module is required
			continue
		}
		moduleGroups, accepted := m.authenticate(credentials)
		if !accepted {
			if m.flag == "required" || m.flag == "requisite" {
				return nil, false
			}
			continue
		}
		groups = append(groups, moduleGroups...)
		if m.flag == "sufficient" {
			return groups, true
		}
		ok = true // unless a later module is required and refuses the login
	}
	return groups, ok
}

// authenticate returns the groups that the module gives to a client, and reports whether it accepts the
// client. The name and value of credentials are the user name and password. A nil node stands for a client
// without credentials, and a node without a kind stands for an unknown user.
func (m loginModule) authenticate(credentials *node) (groups []string, ok bool) {
	if m.guest != nil {
		return m.guest.groups, true
	}
	if credentials == nil || credentials.kind == "" {
		return nil, false
	}
	for _, user := range m.users {
		if user.name == credentials.name && user.value == credentials.value {
			return m.group[user.name], true
		}
	}
	return nil, false
}
