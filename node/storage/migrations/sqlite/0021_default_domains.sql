-- The short domain that a team's forms for new links preselect.
CREATE TABLE default_domains (
    owner_id  INTEGER PRIMARY KEY,
    domain_id INTEGER NOT NULL -- 0 is the first domain
) STRICT;
