#!/usr/bin/env bash
# Usage: embed.sh DIRECTORY. Prints the C++ source of EmbeddedConsoleFiles() for its files.
set -euo pipefail
cd "$1"
declare -A types=([html]=text/html [css]=text/css [js]=text/javascript [md]=text/plain)

echo '#include "node/http/console/console_files.h"'
echo 'using namespace std::string_view_literals;'
echo 'static constexpr holdfast::node::ConsoleFile kFiles[] = {'
for path in $(find . -type f -printf '%P\n' | LC_ALL=C sort); do
  echo "{\"$path\", \"${types[${path##*.}]}; charset=utf-8\","
  if [ "$path" = index.html ]; then encode=(cat) is_gzipped=false; else encode=(gzip -9n) is_gzipped=true; fi
  "${encode[@]}" <"$path" | od -An -v -tx1 -w64 | sed 's/ /\\x/g; s/.*/"&"/'
  echo "\"\"sv, $is_gzipped},"
done
echo '};'
echo 'std::span<const holdfast::node::ConsoleFile> holdfast::node::EmbeddedConsoleFiles() { return kFiles; }'
