-- A person has either a password, or the issuer and subject by which a provider of single sign-on knows them.
CREATE TABLE people (
    id            INTEGER PRIMARY KEY AUTOINCREMENT,
    stamp         INTEGER NOT NULL, -- random; sessions contain it, so replacing it ends them
    is_operator   INTEGER NOT NULL,
    is_removed    INTEGER NOT NULL, -- single sign-on must not let them in again
    address       TEXT NOT NULL,
    name          TEXT NOT NULL,
    password_hash TEXT,
    issuer        TEXT,
    subject       TEXT,
    UNIQUE (issuer, subject),
    CHECK ((password_hash IS NULL) = (issuer IS NOT NULL AND subject IS NOT NULL))
) STRICT;
CREATE UNIQUE INDEX people_by_address ON people (address) WHERE password_hash IS NOT NULL;

CREATE TABLE memberships (
    person_id INTEGER NOT NULL REFERENCES people (id) ON DELETE CASCADE,
    owner_id  INTEGER NOT NULL REFERENCES owners (id),
    role      TEXT, -- viewer, editor or admin; NULL if single sign-on must not add the person again
    PRIMARY KEY (person_id, owner_id)
) STRICT;
CREATE INDEX memberships_by_owner ON memberships (owner_id);

CREATE TABLE invitations (
    expires_at  INTEGER NOT NULL,
    inviter_id  INTEGER REFERENCES people (id) ON DELETE CASCADE,
    owner_id    INTEGER NOT NULL REFERENCES owners (id),
    hash        BLOB PRIMARY KEY, -- SHA-256 of the secret in the link; the secret itself is never stored
    address     TEXT NOT NULL,
    role        TEXT,             -- viewer, editor, admin or operator; NULL if it only resets a password
    inviter_key TEXT,             -- SHA-256 of the API key that made it, in hexadecimal digits
    UNIQUE (owner_id, address)
) STRICT;

CREATE INDEX api_keys_by_owner ON api_keys (owner_id);
