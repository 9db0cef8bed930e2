import { LOCAL_ZONE, recall, remember, useZone, zone } from "@/lib";
import { Select } from "@/ui";

const KEY = "holdfast.zone";

export function restoreZone(): void {
  if (recall(KEY) === "UTC") zone.set("UTC");
}

export function ZoneSwitch() {
  const choose = (name: string) => {
    zone.set(name);
    remember(KEY, name);
  };
  const options: Record<string, string> = {
    [LOCAL_ZONE]: `Times in ${LOCAL_ZONE}`,
    UTC: "Times in UTC",
  };
  return <Select label="Time zone" options={options} value={useZone()} onChange={choose} />;
}
