-- The teams to which a link has belonged, so that a reset subtracts each click from the team that got it.
CREATE TABLE former_owners (
    key      INTEGER NOT NULL,
    version  INTEGER NOT NULL, -- the link's last version with this owner
    owner_id INTEGER NOT NULL,
    PRIMARY KEY (key, version)
) STRICT, WITHOUT ROWID;
