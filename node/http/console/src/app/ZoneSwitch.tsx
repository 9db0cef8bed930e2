import { LOCAL_ZONE, useZone, zone } from "@/lib";
import { Select } from "@/ui";

const KEY = "holdfast.zone";

function storage(): Storage | undefined {
  try {
    return localStorage;
  } catch {
    // The browser blocks it, so the choice lasts until the next reload.
    return undefined;
  }
}

export function restoreZone(): void {
  if (storage()?.getItem(KEY) === "UTC") zone.set("UTC");
}

export function ZoneSwitch() {
  const choose = (name: string) => {
    zone.set(name);
    storage()?.setItem(KEY, name);
  };
  const options: Record<string, string> = {
    [LOCAL_ZONE]: `Times in ${LOCAL_ZONE}`,
    UTC: "Times in UTC",
  };
  return <Select label="Time zone" options={options} value={useZone()} onChange={choose} />;
}
