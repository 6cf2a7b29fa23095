/* The part of msg.h that is about certificates (docs/reference/security.md). These messages go to a
 * neighbour, and are never relayed. */
#pragma once

#define MSG_TLS(M) \
	M(local_hop, 9, MSG_LOCAL_HOP, 27) /* before hello on a unix socket: the sender's last frame in TLS */ \
	M(redial, 150, MSG_NONE, 26) /* the sender has another certificate: replace this connection */ \
	M(join, 151, MSG_JOIN, 26) /* instead of hello, by a machine without a certificate */ \
	M(join_reply, 152, MSG_JOIN_REPLY, 26) /* the connection ends */ \
	M(trust, 153, MSG_TRUST, 26) /* from a hint server, unasked */ \
	M(enrol, 154, MSG_ENROL, 26) /* to every hint server, each second while the cluster has a CA */ \
	M(enrol_reply, 155, MSG_ENROL_REPLY, 26) /* only if there is something to say */

#define MSG_TLS_CHANGES(L) \
	L(op_token, 157, MSG_OP_TOKEN, 26) /* a token for distcloud join is made, ages, or is used */ \
	L(op_trust, 158, MSG_OP_TRUST, 26) /* TLS is offered, demanded or withdrawn */ \
	L(op_cert, 159, MSG_OP_CERT, 26) /* what becomes of the certificate of one id */

#define MSG_LOCAL_HOP(X) X(u32, user) /* that the sender runs as */
#define MSG_JOIN(X) X(span, bytes) /* common/tls/token.h */
#define MSG_JOIN_REPLY(X) X(u16, status) X(span, bytes) /* JSON: hint_join() */
#define MSG_TRUST(X) X(span, bytes) /* common/tls/trust.h */
/* trust: the version that the sender has. generation: of its certificate; 0: none. flags: enum enrol_flag.
 * key: the public one that it wants a certificate for, or else that of its certificate. */
#define MSG_ENROL(X) X(u64, trust) X(u8, kind) X(u32, generation) X(u8, flags) X(span, key) X(span, machine)
/* generation: of the question. renew: it is to ask for a certificate with a new key. ca_key: for a voter. */
#define MSG_ENROL_REPLY(X) X(u32, generation) X(u8, renew) X(span, cert) X(span, ca_key)

/* version: the one that the trust gets; mode: enum tls_mode; ca: its certificate. */
#define MSG_OP_TRUST(X) OP_FIELDS(X) X(u64, version) X(u8, mode) X(span, ca)
/* what: enum cert_word. issued: seconds since 1970, for people. project: of a first or issued one. */
#define MSG_OP_CERT(X) \
	OP_FIELDS(X) X(u32, server) X(u8, what) X(u8, kind) X(u32, generation) X(u64, issued) X(span, key) \
	X(span, machine) X(u16, project)
/* what: enum token_word. hash: of its secret. left: nanoseconds, as of `at` by the clock of that term's leader.
 * The other fields are those of the administrator's certificate that its user gets. */
#define MSG_OP_TOKEN(X) \
	OP_FIELDS(X) X(u8, what) X(span, hash) X(u64, term) X(u64, at) X(u64, left) X(u64, issued) \
	X(span, key) X(span, machine) X(u16, project)

enum token_word { TOKEN_MAKE = 1, TOKEN_AGE = 2, TOKEN_USE = 3 };
enum enrol_flag {
	ENROL_WANTS = 1,      /* a certificate for `key` */
	ENROL_SETTLED = 2,    /* no connection uses an earlier certificate of the sender */
	ENROL_HAS_CA_KEY = 4,
};
enum cert_word {
	CERT_ENROL = 1,   /* the next generation has this key; earlier ones stay valid for now */
	CERT_CONFIRM = 2, /* that generation is in use: earlier ones are revoked */
	CERT_ISSUE = 3,   /* both at once, by the administrator; also after a revocation */
	CERT_RENEW = 4,   /* the server is to enrol with a new key */
	CERT_REVOKE = 5,  /* all generations */
};
