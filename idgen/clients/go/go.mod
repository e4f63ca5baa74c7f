// The path names no host, so that a `replace` can get this module from any copy of the repository: see README.md.
// Go takes the licence from the top of the repository. A link to it in this directory would prevent that.
module stint

go 1.26
