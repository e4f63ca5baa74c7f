-- The teams to which a link has belonged, so that a reset subtracts each click from the team that got it.
CREATE TABLE former_owners (
    key      bigint NOT NULL,
    version  bigint NOT NULL, -- the link's last version with this owner
    owner_id bigint NOT NULL,
    PRIMARY KEY (key, version)
);
