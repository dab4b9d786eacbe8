-- Who made each row of offers: a username, "CLI" or an API token. Offers made by release 0.3 have none.
CREATE TABLE offer_authors (
    offer BLOB PRIMARY KEY,
    author TEXT NOT NULL
) STRICT, WITHOUT ROWID;
