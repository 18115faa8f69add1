package xmlimport

const certificateAdvice = "Baton identifies a certificate by a baton:// URI, not by its distinguished name. " +
	"Create each user with baton user add, and its certificate with baton cert issue."

// securitySection describes the authentication and authorization beans.
var securitySection = Section{"Security", []Entry{
	converted("simpleAuthenticationPlugin", "Becomes the users in `users.yaml`.").with(
		containers("users"),
		converted("userPasswords userGroups", "Become users, if the plugin has no `users`."),
		converted("anonymousAccessAllowed anonymousUser anonymousGroup", "Become the anonymous user."),
	),
	converted("authenticationUser", "Becomes a user without an operator role. The password is stored as a hash."),
	converted(
		"jaasAuthenticationPlugin",
		"`PropertiesLoginModule` becomes users, and `GuestLoginModule` becomes the anonymous user. "+
			"Other login modules are unsupported.",
	),
	converted(
		"jaasDualAuthenticationPlugin",
		"Like `jaasAuthenticationPlugin` for the users of connections without TLS. Certificate users are unsupported.",
	),
	unsupported("jaasCertificateAuthenticationPlugin", "No user is imported. "+certificateAdvice),
	converted("authorizationPlugin authorizationMap", "Become the permissions in `users.yaml`."),
	converted(
		"authorizationEntry",
		"`read` becomes `receive`, `write` becomes `send`, and `admin` becomes `delete`. "+
			"Entries for advisory topics are not needed.",
	),
	unsupported(
		"tempDestinationAuthorizationEntry",
		"Every Baton user may create temporary destinations. The entry is not needed if it restricts no user.",
	),
	unsupported(
		"lDAPAuthorizationMap cachedLDAPAuthorizationMap simpleCachedLDAPAuthorizationMap",
		"Baton cannot read permissions from LDAP. Grant them in users.yaml.",
	),
	unsupported("simpleAuthorizationMap", "Write the permissions as an <authorizationMap>, or grant them in users.yaml."),
	unsupported("shiroPlugin", "Baton cannot use Apache Shiro. Create users and permissions with baton user add."),
}}
