#include "node/admin/maintenance/peer_address_duty.h"

#include <algorithm>
#include <map>
#include <memory>
#include <sstream>

#include "base/log.h"
#include "base/mutex.h"
#include "node/admin/maintenance/member_records.h"
#include "node/common/peer_reach.h"
#include "node/config/small_file.h"
#include "raft/transport/peer_address.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kPeerLookupInterval = absl::Minutes(1);
constexpr absl::Duration kPeerSilence = absl::Seconds(5);

class PeerAddressDuty {
 public:
  explicit PeerAddressDuty(const MaintenanceParts& parts) : parts_(parts) {
    std::istringstream words(saved_);
    for (std::string address, ip; words >> address >> ip;) {
      if (raft::ReadHostAndPort(ip)) names_[address].ip = ip;
    }
  }

  void Pass(const DutyPass&) {
    AssignPeerAddresses(parts_);
    std::map<std::string, std::string> substitutes;
    std::string text;
    for (const NodeId peer : parts_.peers.peers()) {
      const std::string address = parts_.room.AddressOf(peer);
      const auto parsed = raft::ReadHostAndPort(address);
      if (!parsed || !parsed->IsName()) continue;
      Name& name = names_[address];
      Update(address, Answers(peer), name);
      if (name.is_substituted) substitutes[address] = name.ip;
      if (!name.ip.empty()) text += format("{} {}\n", address, name.ip);
    }
    parts_.room.SubstituteAddresses(std::move(substitutes));
    // Just after a start, the node may not know its peers yet.
    if (text.empty() || std::exchange(saved_, text) == text) return;
    if (const absl::Status saved = WriteDurably(path_, text); !saved.ok()) {
      Log(LogLevel::kWarn, "peer_addresses_not_saved", {{"reason", Message(saved)}});
    }
  }

 private:
  struct Name {
    std::string ip;  // With the port.
    absl::Duration next_lookup = -absl::InfiniteDuration();
    bool is_substituted = false;
  };

  bool Answers(NodeId peer) const {
    const std::optional<HeardBeat> last = parts_.peers.beats().Of(peer);
    return last && !last->unanswered_since && !last->round_trips.empty() &&
           parts_.clock.SinceBoot() - last->heard < kPeerSilence;
  }

  void Update(const std::string& address, bool answers, Name& name) const {
    const absl::Duration now = parts_.clock.SinceBoot();
    if (answers ? now < name.next_lookup : name.ip.empty()) return;
    name.next_lookup = answers ? now + kPeerLookupInterval : now;
    const absl::StatusOr<std::vector<std::string>> ips = ResolvePeer(address);
    // A connection that works is left alone.
    name.is_substituted = absl::IsUnavailable(ips.status()) && (name.is_substituted || !answers);
    if (!answers || !ips.ok() || std::ranges::contains(*ips, name.ip)) return;
    name.ip = ips->size() == 1 ? ips->front() : ConnectToPeer(address).value_or(name.ip);
  }

  const MaintenanceParts& parts_;
  const std::string path_ = parts_.settings.data_dir + "/peer_ips";
  std::string saved_ = ReadSmallFile(path_).value_or(std::nullopt).value_or("");
  std::map<std::string, Name> names_;  // By peer address.
};

}  // namespace

void AssignPeerAddresses(const MaintenanceParts& parts) {
  if (!parts.settings.cluster) return;
  static Mutex mutex;  // Otherwise older records could be assigned after newer ones.
  MutexLock lock(mutex);
  const std::shared_ptr<const RecordSnapshot> records = parts.record_store.Current();
  PeerBook::Addresses assigned;
  for (const NodeId peer : parts.peers.peers()) {
    const admin::MemberSettings settings = StoredSettingsOf(*records, peer.value());
    if (!settings.peer_address().empty()) assigned[peer] = settings.peer_address();
  }
  parts.room.AssignAddresses(std::move(assigned));
}

void AddPeerAddressDuty(const MaintenanceParts& parts) {
  if (!parts.settings.cluster) return;
  parts.duties.Add(
      {.name = "peer_addresses",
       .context = parts.member_context,
       .interval = absl::Seconds(1),
       .pass = std::bind_front(&PeerAddressDuty::Pass, std::make_shared<PeerAddressDuty>(parts))});
}

}  // namespace holdfast::node
