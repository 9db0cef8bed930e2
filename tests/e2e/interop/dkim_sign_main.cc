// Signs messages for dkim_verify.py: KEY_FILE DOMAIN SELECTOR FILE..., each file in place, with the
// content cut into pieces of every size.
#include <fstream>
#include <iostream>
#include <iterator>
#include <string>

#include "base/random.h"
#include "smtp/dkim/dkim_content.h"

namespace {

std::string Read(const char* path) {
  std::ifstream file(path, std::ios::binary);
  return {std::istreambuf_iterator<char>(file), {}};
}

}  // namespace

int main(int argc, char** argv) {
  using holdfast::smtp::DkimContent;
  if (argc < 5) return 2;
  const auto key = holdfast::smtp::DkimKey::Parse(Read(argv[1]));
  if (!key.ok()) {
    std::cerr << key.status() << "\n";
    return 1;
  }
  holdfast::Random rng(2);
  for (int i = 4; i < argc; ++i) {
    const std::string content = Read(argv[i]);
    DkimContent all(DkimContent::kAll);
    for (std::string_view rest = content; !rest.empty();) {
      const std::string_view piece = rest.substr(0, rng.Between(1, 2000));
      (void)all.Feed(piece);
      rest.remove_prefix(piece.size());
    }
    const auto field = all.Sign({argv[2], argv[3]}, *key, absl::Now());
    if (!field.ok()) {
      std::cerr << argv[i] << ": " << field.status() << "\n";
      return 1;
    }
    std::ofstream(argv[i], std::ios::binary) << *field << content;
  }
  return 0;
}
