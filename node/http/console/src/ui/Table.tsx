import { ArrowDown, ArrowUp } from "lucide-react";
import { type CSSProperties, type MouseEvent, type ReactNode, useState } from "react";
import { count, navigate } from "@/lib";
import { Button } from "./Button";
import { Empty } from "./layout";
import { keepOrder, type SortKey, sortBy } from "./rowOrder";
import { Text } from "./Text";

export interface Column<Row> {
  title: string;
  /** A string is shown as one line of safe text, and a number with separators. */
  cell: (row: Row) => ReactNode;
  /** "grow" shares the remaining width, and "wrap" also takes several lines. */
  kind?: "number" | "grow" | "wrap" | "actions";
  /** Left out where the table is narrow. */
  optional?: boolean;
  sort?: (row: Row) => SortKey;
}

interface TableProps<Row> {
  label: string;
  columns: (Column<Row> | false)[];
  rows: readonly Row[];
  rowKey: (row: Row) => string;
  /** Where a click on the row leads. One cell must have the same link, for the keyboard. */
  rowHref?: (row: Row) => string;
  selected?: string;
  empty?: ReactNode;
  pageRows?: number;
  /** Loads more rows, if the server has any. */
  more?: () => void;
}

function content(value: ReactNode): ReactNode {
  if (typeof value === "string") return value && <Text clip>{value}</Text>;
  return typeof value === "number" || typeof value === "bigint" ? count(value) : value;
}

const classOf = <Row,>({ kind, optional }: Column<Row>) =>
  `${kind ?? ""} ${optional ? "optional" : ""}`;

function follow(event: MouseEvent, route: string) {
  const onControl = (event.target as Element).closest("a, button, input, label, summary, dialog");
  if (!onControl && !getSelection()?.toString()) navigate(route);
}

interface Sorting {
  title: string;
  descending: boolean;
}

function Heading<Row>({
  column,
  sorting,
  onSort,
}: {
  column: Column<Row>;
  sorting?: Sorting;
  onSort: (sorting: Sorting) => void;
}) {
  const { title, kind, sort } = column;
  const own = sorting?.title === title ? sorting : undefined;
  return (
    <th
      scope="col"
      className={classOf(column)}
      aria-sort={own && (own.descending ? "descending" : "ascending")}
    >
      {sort ? (
        <button
          type="button"
          onClick={() => onSort({ title, descending: own ? !own.descending : kind === "number" })}
        >
          {title}
          {own && (own.descending ? <ArrowDown aria-hidden /> : <ArrowUp aria-hidden />)}
        </button>
      ) : (
        <span className={kind === "actions" ? "unseen" : undefined}>{title}</span>
      )}
    </th>
  );
}

/** While the pointer or the focus is on its rows, a refresh does not reorder them. */
export function Table<Row>(props: TableProps<Row>) {
  const { label, rowKey, rowHref, selected, pageRows = 100, more } = props;
  const [sorting, setSorting] = useState<Sorting>();
  const [limit, setLimit] = useState(pageRows);
  const [held, setHeld] = useState<string[]>();
  if (props.rows.length === 0 && !more) {
    const { empty = "Nothing to show" } = props;
    return (
      <div className="table">{typeof empty === "string" ? <Empty title={empty} /> : empty}</div>
    );
  }

  const columns = props.columns.filter((column) => column !== false);
  const flexible = columns.filter(({ kind }) => kind === "grow" || kind === "wrap");
  const shares = {
    "--flexible": flexible.length,
    "--flexible-narrow": flexible.filter(({ optional }) => !optional).length,
  };
  const sort = columns.find(({ title }) => title === sorting?.title)?.sort;
  const sorted = sort && sorting ? sortBy(props.rows, sort, sorting.descending) : props.rows;
  const rows = (held ? keepOrder(sorted, rowKey, held) : sorted).slice(0, limit);
  const hold = () => setHeld(rows.map(rowKey));
  const release = ({ currentTarget }: { currentTarget: Element }) => {
    if (!currentTarget.matches(":hover, :focus-within")) setHeld(undefined);
  };
  const showMore = () => {
    setLimit(rows.length + pageRows);
    if (sorted.length < rows.length + pageRows) more?.();
  };

  return (
    <div className="table">
      <table aria-label={label} style={shares as CSSProperties}>
        <thead>
          <tr>
            {columns.map((column) => (
              <Heading key={column.title} column={column} sorting={sorting} onSort={setSorting} />
            ))}
          </tr>
        </thead>
        <tbody onPointerEnter={hold} onFocus={hold} onPointerLeave={release} onBlur={release}>
          {rows.map((row) => (
            <tr
              key={rowKey(row)}
              className={rowHref && "linked"}
              aria-current={rowKey(row) === selected || undefined}
              onClick={rowHref && ((event) => follow(event, rowHref(row)))}
            >
              {columns.map((column) => (
                <td key={column.title} className={classOf(column)} data-title={column.title}>
                  {content(column.cell(row))}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      {(more || rows.length < sorted.length) && (
        <div className="table-foot">
          <span className="soft">
            {more
              ? `The first ${count(rows.length)}`
              : `${count(rows.length)} of ${count(sorted.length)}`}
          </span>
          <Button onClick={showMore}>Show more</Button>
        </div>
      )}
    </div>
  );
}
