-- A person has either a password, or the issuer and subject by which a provider of single sign-on knows them.
CREATE TABLE people (
    id            bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    stamp         bigint  NOT NULL, -- random; sessions contain it, so replacing it ends them
    is_operator   boolean NOT NULL,
    is_removed    boolean NOT NULL, -- single sign-on must not let them in again
    address       text COLLATE "C" NOT NULL,
    name          text    NOT NULL,
    password_hash text,
    issuer        text COLLATE "C",
    subject       text COLLATE "C",
    UNIQUE (issuer, subject),
    CHECK ((password_hash IS NULL) = (issuer IS NOT NULL AND subject IS NOT NULL))
);
CREATE UNIQUE INDEX people_by_address ON people (address) WHERE password_hash IS NOT NULL;

CREATE TABLE memberships (
    person_id bigint  NOT NULL REFERENCES people (id) ON DELETE CASCADE,
    owner_id  integer NOT NULL REFERENCES owners (id),
    role      text, -- viewer, editor or admin; NULL if single sign-on must not add the person again
    PRIMARY KEY (person_id, owner_id)
);
CREATE INDEX memberships_by_owner ON memberships (owner_id);

CREATE TABLE invitations (
    expires_at  bigint  NOT NULL,
    inviter_id  bigint  REFERENCES people (id) ON DELETE CASCADE,
    owner_id    integer NOT NULL REFERENCES owners (id),
    hash        bytea   PRIMARY KEY, -- SHA-256 of the secret in the link; the secret itself is never stored
    address     text COLLATE "C" NOT NULL,
    role        text,                -- viewer, editor, admin or operator; NULL if it only resets a password
    inviter_key text,                -- SHA-256 of the API key that made it, in hexadecimal digits
    UNIQUE (owner_id, address)
);

CREATE INDEX api_keys_by_owner ON api_keys (owner_id);
