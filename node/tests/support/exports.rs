//! Files as other shorteners export them.

/// An export of Bitly, with a name that Stint reserves, and a name that the file has twice.
pub(crate) const BITLY: &str = "Bitlink,Custom Link,Long URL,Title,Created,Clicks,Campaign\n\
    https://bit.ly/3xAb1Cd,https://bit.ly/menu,https://example.com/menu,<b>Menu</b>,2023-03-01T10:00:00Z,1520,spring\n\
    https://bit.ly/3xAb2Ef,https://bit.ly/spring-sale,https://example.com/sale,Sale,2023-03-02T10:00:00Z,7,\n\
    https://bit.ly/docs,,https://example.com/docs,,2023-03-03T10:00:00Z,1,\n\
    https://bit.ly/3xAb1Cd,,https://example.com/other,,2023-03-04T10:00:00Z,1,\n";
