/** Removes a broker that owns nothing from the list. */
import { useState } from "preact/hooks";
import { api, Button, FormDialog, toast } from "../kit/kit.ts";

export function ForgetButton({ id, onChange }: { id: number; onChange: () => void }) {
  const [isOpen, setOpen] = useState(false);
  const forget = async () => {
    await api(`/brokers/${id}`, { method: "DELETE" });
    toast(`Broker ${id} is removed from the list`);
    onChange();
  };
  return (
    <>
      <Button small label={`Forget broker ${id}`} onClick={() => setOpen(true)}>
        Forget
      </Button>
      {isOpen && (
        <FormDialog title={`Forget broker ${id}`} submitLabel="Forget" onSubmit={forget} onClose={() => setOpen(false)}>
          <p>
            This removes the broker from the list, with any warning about it. It has no partitions, so no record is lost. It can still join
            again.
          </p>
        </FormDialog>
      )}
    </>
  );
}
