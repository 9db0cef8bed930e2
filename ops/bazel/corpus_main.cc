// Gives each file of a folder to a libFuzzer target once, without libFuzzer: what was found before
// stays fixed, in every build and within a second. FOLDER is the only argument.
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* bytes, size_t size);

int main(int argc, char** argv) {
  if (argc != 2) {
    std::fprintf(stderr, "usage: %s FOLDER\n", argv[0]);
    return 2;
  }
  const char* const only = std::getenv("HOLDFAST_ONLY");  // From `ops/dev test --only`.
  int inputs = 0;
  for (const auto& entry : std::filesystem::directory_iterator(argv[1])) {
    if (only != nullptr && !entry.path().string().contains(only)) continue;
    std::ifstream file(entry.path(), std::ios::binary);
    const std::string input{std::istreambuf_iterator<char>(file), std::istreambuf_iterator<char>()};
    // The last one named is the one that failed.
    std::fprintf(stderr, "%s\n", entry.path().c_str());
    LLVMFuzzerTestOneInput(reinterpret_cast<const uint8_t*>(input.data()), input.size());
    ++inputs;
  }
  if (only != nullptr && inputs == 0) return 0;
  std::printf("%d inputs\n%d passed, %d failed\n", inputs, inputs > 0 ? 1 : 0, inputs > 0 ? 0 : 1);
  return inputs > 0 ? 0 : 1;
}
