//! The names of well-known sources of clicks, each of which has several hosts and apps.

/// Each source with its domains, which include their subdomains, and the packages of its Android apps.
const SOURCES: [(&str, &str); 22] = [
    ("Bing", "bing.com"),
    ("Bluesky", "bsky.app"),
    ("ChatGPT", "chatgpt.com chat.openai.com"),
    ("Discord", "discord.com discordapp.com com.discord"),
    ("DuckDuckGo", "duckduckgo.com"),
    ("Facebook", "facebook.com fb.com fb.me com.facebook.katana com.facebook.lite"),
    ("Gmail", "mail.google.com com.google.android.gm"),
    ("Hacker News", "news.ycombinator.com"),
    ("Instagram", "instagram.com com.instagram.android"),
    ("LinkedIn", "linkedin.com lnkd.in com.linkedin.android"),
    ("Messenger", "messenger.com com.facebook.orca"),
    ("Microsoft Teams", "teams.microsoft.com teams.live.com teams.cdn.office.net"),
    ("Outlook", "outlook.com outlook.live.com outlook.office.com outlook.office365.com"),
    ("Pinterest", "pinterest.com pin.it com.pinterest"),
    ("Reddit", "reddit.com com.reddit.frontpage"),
    ("Slack", "slack.com com.slack"),
    ("Telegram", "telegram.org t.me org.telegram.messenger"),
    ("Threads", "threads.com threads.net"),
    ("TikTok", "tiktok.com"),
    ("WhatsApp", "whatsapp.com wl.co com.whatsapp"),
    ("X", "x.com twitter.com t.co com.twitter.android"),
    ("YouTube", "youtube.com youtu.be com.google.android.youtube"),
];

/// The name of the source with this host, or else the host.
pub(super) fn source(host: &str) -> &str {
    let is_below = |domain: &str| host.strip_suffix(domain).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'));
    let known = SOURCES.into_iter().find(|(_, domains)| domains.split(' ').any(is_below));
    known.map_or_else(|| if is_google(host) { "Google" } else { host }, |(name, _)| name)
}

/// Whether the host is Google Search, which has a domain in each country, such as `google.de` and `google.co.uk`.
fn is_google(host: &str) -> bool {
    let is_country = |end: &str| end.trim_start_matches("com.").trim_start_matches("co.").len() == 2;
    host == "com.google.android.googlequicksearchbox"
        || host.strip_prefix("google.").is_some_and(|end| end == "com" || is_country(end))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hosts_of_a_source_have_one_name_and_similar_ones_keep_theirs() {
        assert_eq!(["facebook.com", "l.facebook.com", "lm.facebook.com"].map(source), ["Facebook"; 3]);
        assert_eq!(["google.de", "google.co.uk", "google.com.br", "google.com"].map(source), ["Google"; 4]);
        for other in ["notfacebook.com", "facebook.com.example", "google.example", "docs.google.com", "chat.co"] {
            assert_eq!(source(other), other);
        }
    }
}
