// The table of reply_meaning.h. To teach the relay a reply, add a row here and a case to
// reply_meaning_test.cc. The first match counts, so specific rows come before general ones.
#include "smtp/protocol/reply_meaning.h"

namespace holdfast::smtp {
namespace reply_table {
namespace {

using enum ReplyCause;
using Note = ReplyExplanation;

constexpr std::string_view kGoogle = "https://support.google.com/a/answer/3726730";
constexpr std::string_view kGoogleRules = "https://support.google.com/a/answer/81126";
constexpr std::string_view kYahoo = "https://senders.yahooinc.com/smtp-error-codes/";
constexpr std::string_view kOutlook = "https://sendersupport.olc.protection.outlook.com/pm/";
constexpr std::string_view kMicrosoft365 =
    "https://learn.microsoft.com/exchange/mail-flow-best-practices/non-delivery-reports-in-"
    "exchange-online/non-delivery-reports-in-exchange-online";
constexpr std::string_view kApple = "https://support.apple.com/HT204137";
constexpr std::string_view kGmx = "https://postmaster.gmx.net/en/error-messages";
constexpr std::string_view kTelekom = "https://postmaster.t-online.de/index.en.html";

constexpr std::string_view kRetried = "nothing: delivery is retried";
constexpr std::string_view kRampUp = "delivery is retried; increase the volume slowly, over weeks";
constexpr std::string_view kSignFrom = "sign with the From domain (`holdfast dkim add`)";
constexpr std::string_view kCheckDomain =
    "run `holdfast domain check` for the sender's domain, and publish the records that it names";
constexpr std::string_view kSetPtr =
    "ask the provider of the IP address to set it to this relay's host name";
constexpr std::string_view kFollowLink = "follow the link in the reply";

constexpr Note kTlsPolicyNote = {
    "",
    "delivery is retried; contact their postmaster. `tls_exceptions` in the policy allows delivery "
    "until a date that you choose",
};
constexpr Note kGoogleRate = {
    "Google rate-limits us: it classifies too much of our mail as spam",
    "send less there for some days (connections_max, message_rate), and only to people who asked "
    "for it",
    kGoogle,
};
constexpr Note kGoogleAuth = {
    "Google cannot authenticate the sender's domain with SPF or DKIM",
    "sign its mail (`holdfast dkim add`), and add our address to its SPF record",
    kGoogleRules,
};
constexpr Note kGoogleSpf = {
    "Google finds that SPF does not allow our address for the sender's domain",
    "add our address to its SPF record",
    kGoogleRules,
};
constexpr Note kGoogleDkim = {
    "Google finds no valid DKIM signature",
    "sign the domain's mail (`holdfast dkim add`), or run `holdfast dkim check`",
    kGoogleRules,
};
constexpr Note kGoogleAlignment = {
    "Google finds that neither SPF nor DKIM aligns with the From domain",
    kSignFrom,
    kGoogleRules,
};
constexpr Note kGoogleDmarc = {
    "Google finds no DMARC record for the sender's domain",
    "publish one: _dmarc TXT \"v=DMARC1; p=none\"",
    kGoogleRules,
};
constexpr Note kGooglePtr = {
    "Google finds no reverse name (PTR) that resolves back to our address",
    kSetPtr,
    kGoogleRules,
};
constexpr Note kGoogleBusy = {
    "this recipient receives more mail than Google accepts",
    "nothing, unless our mail causes it",
    kGoogle,
};
constexpr Note kGoogleFull = {
    "the recipient's mailbox is full",
    "only the recipient can fix this",
    kGoogle,
};
constexpr Note kGoogleSpam = {
    "Google classifies this message as spam",
    "inspect the message (`holdfast queue cat`) and its sender",
    kGoogle,
};
constexpr Note kYahooBlock = {
    "Yahoo blocks all mail from our address; retrying does not help",
    "find who sends spam (`holdfast queue summary --by-sender`), then ask Yahoo for a review",
    kYahoo,
};
constexpr Note kYahooRate = {
    "Yahoo defers our mail because of its volume or user complaints",
    "delivery is retried; if this lasts for hours, send less, and only to people who asked for it",
    kYahoo,
};
constexpr Note kYahooAuth = {
    "Yahoo finds that the message fails SPF, DKIM or its DMARC policy",
    kSignFrom,
    kYahoo,
};
constexpr Note kOutlookBlock = {
    "our address, or its neighbours, are on Microsoft's block list",
    "request removal at https://go.microsoft.com/fwlink/?LinkID=614866",
    kOutlook,
};
constexpr Note kOutlookRate = {
    "Microsoft limits our rate because our address has little reputation",
    kRampUp,
    kOutlook,
};
constexpr Note kOutlookAuth = {
    "Outlook.com requires SPF, DKIM and DMARC for the sender's domain",
    kCheckDomain,
    kOutlook,
};
constexpr Note kM365Block = {
    "our address is on the block list of Microsoft 365",
    "request removal at https://sender.office.com/",
    kMicrosoft365,
};
constexpr Note kM365Ban = {
    "Microsoft 365 has banned our address",
    "request removal as the reply describes",
    kMicrosoft365,
};
constexpr Note kM365Rate = {
    "Microsoft 365 limits our rate because our volume has grown",
    kRampUp,
    kMicrosoft365,
};
constexpr Note kM365NoUser = {
    "the recipient does not exist at Microsoft 365",
    "ask the sender to check the address",
    kMicrosoft365,
};
constexpr Note kM365SenderFull = {
    "the Microsoft 365 mailbox that we send from is full",
    "empty its Sent Items folder, and set a retention policy for it",
};
constexpr Note kM365Connections = {
    "a Microsoft 365 mailbox allows three connections at a time",
    "set connections_max: 3 for this host in the policy's next_hops",
};
constexpr Note kAppleFilter = {
    "Apple's filter rejects the message for its content or sender",
    "inspect it (`holdfast queue cat`); if it is legitimate, contact Apple's postmaster",
    kApple,
};
constexpr Note kAppleBusy = {
    "this recipient receives more mail than Apple accepts",
    kRetried,
    kApple,
};
constexpr Note kGmxBlock = {
    "our address is on a block list that GMX and WEB.DE use",
    kFollowLink,
    kGmx,
};
constexpr Note kGmxPtr = {
    "GMX and WEB.DE require a reverse name (PTR) that is not generic",
    kSetPtr,
    kGmx,
};
constexpr Note kGmxRule = {
    "GMX or WEB.DE applies a rule that the link in the reply explains",
    kFollowLink,
    kGmx,
};
constexpr Note kTelekomBlock = {
    "T-Online rejects mail from IP addresses that it does not know",
    "send our IP address to the contact in the reply; a web page must say who runs the relay",
    kTelekom,
};
constexpr Note kSpamhaus = {
    "our address or a domain is on a Spamhaus list",
    "https://check.spamhaus.org/ says why, and how to request removal",
};
constexpr Note kBarracuda = {
    "our address is on Barracuda's block list",
    "request removal at https://www.barracudacentral.org/rbl/removal-request",
};
constexpr Note kSpamCop = {
    "our address is on SpamCop's block list",
    "find who sends spam; the listing ends a day after the last complaint",
};
constexpr Note kProofpoint = {
    "our address is on Proofpoint's block list",
    "request removal at https://ipcheck.proofpoint.com/",
};
constexpr Note kGreylisted = {
    "the host delays new senders for some minutes (greylisting)",
    kRetried,
};
constexpr Note kDomainAuth = {
    "the sender's domain is not authenticated (SPF, DKIM, DMARC)",
    kCheckDomain,
};
constexpr Note kDomainListed = {
    "the sender's domain is on a block list, or has a bad reputation",
    "find who sends spam from it (`holdfast queue summary --by-sender`)",
};
constexpr Note kNoPtr = {
    "our address has no reverse name (PTR) that resolves back to it",
    kSetPtr,
};
constexpr Note kNoEncryption = {
    "the receiver requires TLS",
    "set tls: TLS_ENCRYPT for this route",
};

constexpr ReplyMeaning AtSmarthost(std::string_view host, ReplyCause cause, std::string_view code,
                                   std::string_view status, std::string_view words,
                                   int wait_minutes) {
  return {cause, code, status, words, nullptr, ReplyStage::kUnknown, host, wait_minutes};
}

constexpr std::string_view kOffice365 = "smtp.office365.com";
constexpr std::string_view kSenderMailboxFull =
    "storedrv.submission.exception:quotaexceeded|mailbox full*storedrv.submission";
constexpr std::string_view kMailboxConnections =
    "concurrent connections limit exceeded|sender thread limit exceeded";

// Columns: cause, reply code, enhanced code, words, explanation, stage.
constexpr ReplyMeaning kRows[] = {
    // Quotas and account problems at smarthosts; docs/guides/providers.md lists them. The MX hosts
    // of a provider's customers may have the same names, so these apply only to routes.
    AtSmarthost(".amazonaws.com", kRate, "454", "", "daily message quota exceeded", 60),
    AtSmarthost(".amazonaws.com", kRate, "454", "", "maximum sending rate exceeded", 1),
    AtSmarthost(".amazonaws.com", kAccount, "554", "", "email address is not verified", 30),
    AtSmarthost("smtp.sendgrid.net", kRate, "", "", "maximum credits exceeded", 60),
    AtSmarthost("smtp.sendgrid.net", kAccount, "550", "", "not match a verified sender identity",
                30),
    AtSmarthost(".mailgun.org", kRate, "", "", "is not allowed to send*limit exceeded", 15),
    AtSmarthost(kOffice365, kRate, "", "", "submissionquotaexceeded", 60),
    AtSmarthost(kOffice365, kRate, "", "", kSenderMailboxFull, 30),
    AtSmarthost(kOffice365, kRate, "", "", kMailboxConnections, 1),
    AtSmarthost(kOffice365, kRate, "550", "2.", "sender throttled", 60),
    AtSmarthost(".mail.protection.outlook.com", kAccount, "5", "7.64", "", 30),
    AtSmarthost(".gmail.com", kRate, "550", "4.5", "", 60),
    AtSmarthost(".gmail.com", kRate, "550", "7.", "daily*limit", 60),
    AtSmarthost(".gmail.com", kAccount, "550", "7.", "invalid credentials for relay", 30),

    // Our own replies, when a host fails DANE or MTA-STS.
    {kPolicy, "", "", "(mta-sts)|(dane)|(dane and mta-sts)", &kTlsPolicyNote},

    // Google. Its replies end in "gsmtp", but stored ones may be cut off before that. IANA has
    // X.7.27 and X.7.30 for a null MX and REQUIRETLS, so these also need a word.
    {kRate, "", "7.28", "gsmtp|gmail", &kGoogleRate},
    {kRate, "", "", "unusual rate*gsmtp", &kGoogleRate},
    {kSpf, "", "7.26", "gsmtp|gmail", &kGoogleAuth},
    {kSpf, "", "7.27", "gsmtp|gmail", &kGoogleSpf},
    {kSenderDomain, "", "7.30", "gsmtp|gmail", &kGoogleDkim},
    {kSenderDomain, "", "7.32", "gsmtp|gmail", &kGoogleAlignment},
    {kSenderDomain, "", "7.40", "gsmtp|gmail", &kGoogleDmarc},
    {kClientAddress, "", "7.23|7.25", "ptr*gsmtp|gmail*ptr", &kGooglePtr},
    {kRecipientBusy, "", "2.1", "user you are trying to contact is receiving mail", &kGoogleBusy},
    {kMailboxFull, "", "2.2", "gsmtp", &kGoogleFull},
    {kClientAddress, "5", "", "ip you're using to send mail is not authorized"},
    {kSpf, "", "7.1", "fails to pass authentication checks|not have authentication information",
     &kDomainAuth},

    // Yahoo and AOL.
    {kClientAddress, "", "", "[tss09]|[tss11]|[ts03]|will be permanently deferred", &kYahooBlock},
    {kRate, "4", "", "[tss|[ts0", &kYahooRate},
    {kSenderDomain, "55", "7.9", "policy reasons|unauthenticated", &kYahooAuth},

    // Outlook.com and Microsoft 365.
    {kRate, "", "", kSenderMailboxFull, &kM365SenderFull},
    {kRate, "", "", kMailboxConnections, &kM365Connections},
    {kRecipientBusy, "", "", "recipient thread limit exceeded"},
    {kClientAddress, "", "", "(s3150)|(s3140)|network is on our block list", &kOutlookBlock},
    {kClientAddress, "", "", "banned sending ip", &kM365Block},
    {kClientAddress, "5", "7.511|7.708", "", &kM365Ban},
    {kClientAddress, "5", "7.507|7.513"},
    {kRate, "", "", "(s775)|rate limited due to ip reputation", &kOutlookRate},
    {kRate, "4", "7.500", "server busy", &kM365Rate},
    {kSenderDomain, "", "7.515", "", &kOutlookAuth},
    {kSenderDomain, "", "7.509", "", &kDomainAuth},
    {kNoSuchRecipient, "5", "4.1", "access denied", &kM365NoUser},

    // Apple, GMX and WEB.DE, T-Online, GoDaddy, Tencent, Mimecast.
    {kPolicy, "", "", "[cs0*local policy", &kAppleFilter},
    {kRecipientBusy, "", "", "excessive volume", &kAppleBusy},
    {kClientAddress, "", "", "nemesis*block listed", &kGmxBlock},
    {kClientAddress, "", "", "nemesis*ptr", &kGmxPtr},
    {kClientAddress, "", "", "ask your postmaster for help or to contact", &kTelekomBlock},
    {kRate, "", "", "too many recipients this hour|frequency limited"},
    {kClientAddress, "", "", "host network not allowed"},

    // Some servers greylist with a 5yz.
    {kGreylisting, "", "", "greylist|graylist|grey-list|grey list", &kGreylisted},

    // Block lists. Servers report them under any code, even X.1.1.
    {kSenderDomain, "", "",
     "domain is listed in spamhaus|sender address blocked using|reputation of the sending domain",
     &kDomainListed},
    {kClientAddress, "", "", "spamhaus", &kSpamhaus},
    {kClientAddress, "", "", "barracudacentral", &kBarracuda},
    {kClientAddress, "", "", "spamcop", &kSpamCop},
    {kClientAddress, "", "", "ipcheck.proofpoint.com|proofpoint.com/dnsbl", &kProofpoint},

    // Some servers use X.1.1 for a sender that they cannot verify, or that the recipient blocks.
    {kPolicy, "", "1.", "sender address|sender rejected|sender verify|recipient preferences"},

    // A code that says that the address does not exist outranks the general words below.
    {kNoSuchRecipient, "5", "1.1|1.2|1.6|1.10", "user unknown|unknown user|no such"},

    // Rate limits, some of which come as 5yz. X.4.5 is congestion, X.7.28 a mail flood.
    {kRate, "", "4.5|7.28"},
    {kRate, "", "",
     "too many connections|maximum number of connections|too many concurrent|too many messages|"
     "rate limit|rate-limit|ratelimit|throttl|unusual rate|sending limit|sending quota|relay limit|"
     "submissionquotaexceeded|submission quota"},

    // RFC 3207, RFC 4954 and RFC 5248. X.7.8 and X.7.9 are replies to AUTH, and mean other things
    // later. After the content, words about TLS may refer to what the message says.
    {kSession, "503|530|534|535|538"},
    {kSession, "", "7.10|7.11"},
    {kSession, "", "7.9", "", nullptr, ReplyStage::kAuth},
    {kSession, "", "7.8", "", nullptr, ReplyStage::kBeforeContent},
    {kSession, "", "",
     "starttls|tls required|requires tls|require tls|tls is required|use tls|encryption required|"
     "encryption is required|requires encryption",
     nullptr, ReplyStage::kBeforeContent},
    {kUnencrypted, "", "7.29", "", &kNoEncryption},

    // Sendmail reports a null MX of the recipient with the code that RFC 7505 has for the sender.
    {kNoSuchRecipient, "550", "7.27", "host does not accept mail"},

    // Sender authentication and reverse DNS (RFC 7372).
    {kPolicy, "", "7.27", "null mx"},
    {kSpf, "", "7.23|7.24|7.26|7.27", "", &kDomainAuth},
    {kSenderDomain, "", "7.20|7.21|7.22|7.30|7.32|7.40", "", &kDomainAuth},
    {kClientAddress, "", "7.25", "", &kNoPtr},
    {kSenderDomain, "", "", "dmarc policy|dmarc check|dmarc verification", &kDomainAuth},
    {kSpf, "", "", "spf record|spf check|spf fail", &kDomainAuth},
    {kClientAddress, "", "",
     "ptr record|no ptr|reverse dns|rdns|reverse lookup|reverse hostname|find your hostname|"
     "find your reverse|ip name lookup failed",
     &kNoPtr},
    {kClientAddress, "", "",
     "blocked using|block list|blocklist|black list|blacklist|dnsbl|client host|your ip|ip address|"
     "sending ip|ip reputation|mta's poor reputation"},
    {kReputation, "", "", "reputation|barracuda"},
    {kUnknown, "", "", "postmaster.gmx|postmaster.web.de", &kGmxRule},
    {kPolicy, "", "", "unsolicited*gsmtp", &kGoogleSpam},

    // Many servers give every refusal the code 5.7.1 or 5.0.0, so clear words come first. A sender
    // that "does not exist" is not an unknown recipient.
    {kPolicy, "", "1.7|1.8"},
    {kPolicy, "", "", "sender address|sender rejected|sender verify failed"},
    {kMailboxFull, "", "",
     "mailbox full|mailbox is full|over quota|quota exceeded|exceeded storage|out of storage"},
    {kNoSuchRecipient, "", "",
     "user unknown|unknown user|no such user|no such recipient|no such mailbox|mailbox not found|"
     "mailbox unavailable|user not found|recipient not found|does not exist|doesn't exist|"
     "user not exist|invalid recipient|unknown recipient|recipient unknown|account is disabled|"
     "mailbox is disabled|disabled recipient|user doesn't have a|not our user|"
     "not a registered gateway user|address couldn't be found"},
    // X.4.4 is also used for a failed lookup.
    {kNoSuchRecipient, "5", "4.4", "host not found|invalid domain|illegal host"},

    // RFC 3463, and RFC 5321 4.2.3 for 552.
    {kNoSuchRecipient, "", "1.0|1.1|1.2|1.3|1.6|1.10|2.1"},
    {kMailboxFull, "", "2.2"},
    {kPolicy, "", "2.3|3.4|6.|7."},
    {kServer, "", "3."},
    {kPolicy, "", "",
     "too many recipients|too large|too big|virus|content rejected|message "
     "filtered|policy|policies"},
    {kMailboxFull, "552"},
};

}  // namespace
}  // namespace reply_table

std::span<const ReplyMeaning> ReplyTable() { return reply_table::kRows; }

}  // namespace holdfast::smtp
